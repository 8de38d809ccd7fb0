apiVersion: v2
name: kissvdb
description: A replicated database with keys, documents, vectors and SQL
home: https://github.com/kissvdb/kissvdb
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.25.0-0"
