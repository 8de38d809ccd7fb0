"""A database backend for Django 5.2 and 6, which extends Django's backend for SQLite."""
