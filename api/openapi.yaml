# Generators of clients read this file. TestDescriptionSuitsGenerators has the rules that they need.
#
# x-closed      The object has no other members today. Clients must tolerate new ones, so only tests enforce it.
# x-oneOf       The exact forms of a value. Generated clients cannot tell them apart, so only tests enforce it.
# x-go-type     The type in clients that oapi-codegen generates, which must stay the same between releases.
# format: int   An integer that fits in 32 bits. Unlike int32, it is an int in Go.
openapi: 3.0.3
info:
  title: KissVDB
  version: "1"
  description: |
    A replicated store of keys, documents, vectors and SQL tables, with a resumable stream of every change. Any node takes any request.

    **Errors.** Every error has the body of the schema `Error`. 503 means that nothing was written and the request can be repeated; 504
    means that the outcome of a write is unknown.

    **Retries.** A write with an `Idempotency-Key` takes effect once, however often it is sent and to whichever node.

    **Unknown names.** A route ignores parameters and fields that it does not know, and lists them in `Kiss-Ignored`. With `?strict=1` or
    `Kiss-Strict: 1` they cause a 400, which suggests the nearest known name. Inside the elements of a batch or transaction, only likely
    misspellings cause a 400, as do the names that other databases use for an absent field, such as `payload` for `meta`.
    A condition that a write cannot honor always causes a 400: this applies to `if_revision`, `If-Match`,
    `If-None-Match`, and `filter` on a delete.

    **Offsets.** Each change to the store has a sequence number, its offset, which is the same on every node. The `Kiss-Offset` header gives
    the offset that a response reflects. If you send that offset as `Kiss-Min-Offset` to any node, the node waits until it has applied the
    change before it responds.

    **Stale nodes.** A node is stale unless it knows that it has applied everything that was committed ten seconds ago. Every response of a
    stale node has the header `Kiss-Stale`: the milliseconds since the node was last up to date, or 1000000000000 if it has not caught up
    since it started. The node still answers local reads, unless the request has `Kiss-Max-Stale`.

    **CORS.** `OPTIONS` on any path answers 200 without a key. Answers carry `Access-Control-Allow-Origin` if the origin is allowed.
servers:
  - url: ./
security:
  - bearer: []
  - header: []
  - {}
tags:
  - name: state
    description: Keys and values
  - name: doc
    description: JSON documents in collections, with filters; refused with 404 `not_enabled` if DOCSTORE_ENABLED is 0
  - name: embed
    description: Vectors that follow documents, and questions to them; refused with 404 `not_enabled` without EMBED_URL
  - name: vector
    description: Vectors in collections, searched by similarity
  - name: tx
    description: Atomic transactions over several operations
  - name: stream
    description: Every change, in order
  - name: cluster
    description: Members, leadership, checksums
  - name: operation
    description: Health, metrics and these pages
  - name: sql
    description: One SQLite database; needs SQLITE_ENABLED
  - name: file
    description: Blobs of the SQL database as raw bytes, through the texts of a statement set; needs SQLITE_ENABLED
  - name: libsql
    description: Access to the SQL database for libSQL clients, through the Hrana protocol; needs SQLITE_ENABLED

paths:
  /v1/state:
    get:
      tags: [state]
      operationId: listState
      summary: List items in byte order of their keys
      parameters:
        - name: prefix
          in: query
          description: Only keys with this prefix; at most MAX_KEY_LEN bytes.
          schema: {type: string}
        - name: key_prefix
          in: query
          description: The same as prefix.
          schema: {type: string}
        - name: limit
          in: query
          description: The maximum number of items to return. Values over 1000 count as 1000.
          schema: {type: integer, format: int, minimum: 1, default: 100}
        - name: after
          in: query
          description: Only keys after this one. Pass the last key of a page to get the next page.
          schema: {type: string}
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The items.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema:
                type: array
                items: {$ref: '#/components/schemas/Item'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [state]
      operationId: headStateList
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/state/{key}:
    parameters:
      - $ref: '#/components/parameters/KeyPath'
    get:
      tags: [state]
      operationId: getState
      summary: Read an item
      parameters:
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The item.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Item'}
        '304': {$ref: '#/components/responses/NotModified'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [state]
      operationId: headState
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    put:
      tags: [state]
      operationId: putState
      summary: Write an item
      description: Without `ttl_ms` or `keep_ttl`, the key no longer expires.
      parameters:
        - name: ttl_ms
          in: query
          description: The same as the field in the body.
          schema: {$ref: '#/components/schemas/Uint64'}
        - name: if_revision
          in: query
          description: The same as the field in the body.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/KeepTTL'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Put'}
      responses:
        '200':
          description: The write is stored on a majority of the voters and applied on this node.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PutResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    delete:
      tags: [state]
      operationId: deleteState
      summary: Delete an item
      parameters:
        - name: if_revision
          in: query
          description: Delete only if this is the current revision. 0 requires that the item does not exist.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: Whether the item existed.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Deleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/state/{key}/add:
    parameters:
      - $ref: '#/components/parameters/KeyPath'
    post:
      tags: [state]
      operationId: addState
      summary: Add to a counter
      description: |
        A missing key counts as 0. A sum that is below `min`, above `max` or too large for 64 bits is refused with `out_of_range`. A stored
        value that is not an integer is refused with `wrong_type`. Unknown parameters and fields are always refused.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Add'}
      responses:
        '200':
          description: The item with its new value.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Item'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/state/{key}/touch:
    parameters:
      - $ref: '#/components/parameters/KeyPath'
    post:
      tags: [state]
      operationId: touchState
      summary: Set the expiry of an item
      description: |
        The value and the revision do not change. The event is `state_touched`. Unknown parameters and fields are always refused.
      parameters:
        - name: if_revision
          in: query
          description: The same as the field in the body.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Touch'}
      responses:
        '200':
          description: The revision and the expiry.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PutResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/state/batch_get:
    post:
      tags: [state]
      operationId: batchGetState
      summary: Read several items
      description: |
        All items are read at one offset. A key that is invalid, or that the token does not grant, fails the request; `operation` is its
        index from 0. The other methods on this path access the item with the key `batch_get`.

        For compatibility with RustKissVDB, the read-only key `docidx:people:name:Ann` lists the ids of the
        documents whose top-level field `name` is the string `Ann`. The values of `docidx:` keys are not stored, but computed
        for each read. A `batch_get` or a list whose values would take more than a third of the node's free memory fails with
        `payload_too_large`; ask for fewer keys at a time.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BatchGet'}
      responses:
        '200':
          description: The item of each key, in order; null if it does not exist.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/BatchGetResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/state/batch_put:
    post:
      tags: [state]
      operationId: batchPutState
      summary: Write several items
      description: |
        Operations run in order and succeed or fail independently. With `atomic`, nothing is written if an operation fails: the response is
        then the error of the first failing operation, with its zero-based index in `operation`. The other methods on this path access the
        item with the key `batch_put`.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BatchPut'}
      responses:
        '200':
          description: The result of each operation, in order.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/BatchPutResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/doc:
    get:
      tags: [doc]
      operationId: listDocCollections
      summary: List the collections by name
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The collections that contain documents.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DocCollections'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [doc]
      operationId: headDocCollections
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/doc/{collection}:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [doc]
      operationId: insertDoc
      summary: Write a document under a generated id
      description: |
        The id is a UUIDv7. Ids increase in the order of the writes. A retry with the same `Idempotency-Key` gets the same id.
      parameters:
        - name: ttl_ms
          in: query
          description: The document expires after this many milliseconds.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {nullable: true, description: Any JSON.}
      responses:
        '200':
          description: The document with its id.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Document'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    delete:
      tags: [doc]
      operationId: dropDocs
      summary: Delete a collection with all its documents
      description: |
        Up to 10,000 documents are deleted atomically. A larger collection is deleted in steps, between which other clients can read and
        write. If the request ends with 504, some documents may be left, so repeat the request. A body or an unknown parameter is refused.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: How many documents were deleted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MatchingDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/doc/{collection}/{id}:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
      - name: id
        in: path
        required: true
        description: |
          Percent-encoded UTF-8, in which a slash is `%2F`; at most MAX_ID_LEN bytes when decoded. Many clients cannot send the ids `.` and
          `..` in a path; use `/v1/tx` for these ids.
        schema: {type: string}
    get:
      tags: [doc]
      operationId: getDoc
      summary: Read a document
      parameters:
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The document.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Document'}
        '304': {$ref: '#/components/responses/NotModified'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [doc]
      operationId: headDoc
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    put:
      tags: [doc]
      operationId: putDoc
      summary: Write a document
      description: |
        The body is the document: any JSON. The document is also the item `doc:{collection}:{id}`, with the same revision and event. The
        first document creates the collection.
      parameters:
        - name: if_revision
          in: query
          description: Write only if this is the current revision. 0 requires that the document does not exist.
          schema: {$ref: '#/components/schemas/Uint64'}
        - name: ttl_ms
          in: query
          description: Delete the document after this many milliseconds.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/KeepTTL'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {nullable: true, description: 'Any JSON value of at most MAX_JSON_BYTES in compact form, nested at most 128 levels deep.'}
      responses:
        '200':
          description: The write is stored on a majority of the voters and applied on this node.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Document'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    patch:
      tags: [doc]
      operationId: patchDoc
      summary: Change some fields of a document
      description: |
        The body is a JSON merge patch (RFC 7396): its fields replace the document's fields, null removes a field, and objects are merged.
        All other fields keep their order and their text, and the expiry does not change. If the document does not exist, the status is 404.

        A JSON Patch (RFC 6902) is refused with 415 if it is sent as `application/json-patch+json`, and with 400 if it is sent as
        `application/json`. A body counts as a JSON Patch if it is an array that is empty or contains an object with `op` and `path`.
      parameters:
        - name: if_revision
          in: query
          description: Change only if this is the current revision.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {nullable: true, description: 'Any JSON value of at most MAX_JSON_BYTES in compact form, nested at most 128 levels deep.'}
      responses:
        '200':
          description: The write is stored on a majority of the voters and applied on this node.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Document'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    delete:
      tags: [doc]
      operationId: deleteDoc
      summary: Delete a document
      parameters:
        - name: if_revision
          in: query
          description: Delete only if this is the current revision. 0 requires that the item does not exist.
          schema: {$ref: '#/components/schemas/Uint64'}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IfNoneMatch'
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: Whether the document existed.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Deleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '412': {$ref: '#/components/responses/PreconditionFailed'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/doc/{collection}/find:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [doc]
      operationId: findDocs
      summary: Find documents with a filter
      description: |
        Returns all matching documents in pages, ordered by `sort` and then by id. If there are more, the answer has `next`; pass it as
        `after`. The other methods on this path access the document with the id `find`.

        `filter` is an object of dotted paths and expected values, or operators: `$eq $ne $gt $gte $lt $lte $in $nin $exists $contains
        $elemMatch $text`. `$and`, `$or` and `$not` combine filters. `{}` matches every object. Without a filter, documents that are not
        objects are returned as well. `$id` is the path of the id.

        `{"$text": "word other"}` matches documents whose strings contain all of these words, ignoring accents and case. In `"word oth*"`,
        `oth*` matches any word that begins with `oth`.

        A filter may have at most 64 distinct fields, 1,024 conditions and values, and 32 levels of nesting. A `$text` condition
        may have at most 64 words, or about 1,000 characters in a language that is written without spaces, such as Chinese.

        The work that a filter may do on one item is measured in *steps*, and is limited to 250 million steps plus 32 per byte
        of the item. `$contains` takes 12 steps for each byte of its array, and `$text` 24 for each byte of its text; most other
        conditions take a few dozen. For example, a filter can apply 20 `$contains` conditions to an array of 1 MB. If a filter
        exceeds the limit on any item, the request fails with a 400 error that states the limit.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Find'}
      responses:
        '200':
          description: A page of documents.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Documents'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/doc/{collection}/search:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [doc]
      operationId: searchDocs
      summary: Search documents by relevance to a text
      description: |
        Ranks the documents by BM25, best first, and by id for equal scores. All nodes give the same answer at one offset. The other methods on
        this path access the document with the id `search`.

        A typo is a letter that is added, omitted, replaced, or swapped with its neighbor. One typo is tolerated in words of at
        least five letters, and two typos in words of at least nine. No typos are tolerated in words that contain digits, are
        quoted, or follow a minus sign. A search text never causes a syntax error: an unmatched quote, or a minus sign within a
        word, simply separates words. A text longer than 4 KiB may contain at most 4,096 distinct words. Only the first 32 words
        of a text are also tried joined or split (as in `ghost busters` and `spiderman`), and only these words earn the
        bonus for word order.

        With `prefix`, an unfinished last word may also contain one typo, so `frankinst` finds `Frankenstein`. This applies if
        the word has at least five letters and no indexed word begins with it.

        | script | what matches |
        |---|---|
        | Latin, Greek | Accents are ignored; `ß` equals `ss`, and `ø` equals `o`. |
        | Cyrillic | Stress marks are ignored and `ё` equals `е`, but `й` is not `и`. |
        | Arabic, Hebrew | Vowel marks and elongation (tatweel) are ignored. Persian `ی` and `ک` equal Arabic `ي` and `ك`. |
        | Thai, Indic and others | Vowel and tone marks are significant. |
        | Chinese, Japanese, Thai, Lao, Khmer, Burmese | Each pair of adjacent characters is a word, so any part of a sentence matches. Katakana equals hiragana. |
        | digits | The digits of all scripts equal `0` to `9`. |
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DocSearch'}
      responses:
        '200':
          description: The best matches.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DocHits'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/doc/{collection}/update:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [doc]
      operationId: updateDocs
      summary: Change the first documents that match a filter
      description: |
        Selects and changes the documents atomically. They keep their expiry. Unknown parameters and fields are always refused. The other
        methods on this path access the document with the id `update`.

        If no document matches, the list is empty and there
        is no event. If any selected document cannot be changed, the whole update fails with 409. The code is `wrong_type` if a
        path leads through a value that is not an object, or if `add` finds a value that is not a number. It is `out_of_range`
        if a sum overflows 64 bits. `unset` ignores a path that does not exist, but fails if the path leads through an array.

        The search of an update or a delete by filter can fail as follows:

        | error | cause |
        |---|---|
        | 503 `overloaded` | Other writes changed the collection faster than the node could examine the changed items again. Retry. |
        | 400 | A transaction's filters need more than 24 million steps to examine items that the same transaction has inserted, or fields that it has set with `$now`. |
        | 413 | The ids that the operations of a transaction select exceed 30 MiB. |
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DocUpdate'}
      responses:
        '200':
          description: The updated documents, or an empty list if nothing matches. `doc` is omitted for a document that the token may not read.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Documents'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/doc/{collection}/delete:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [doc]
      operationId: deleteDocs
      summary: Delete the documents that match a filter
      description: |
        Deletes up to 10,000 documents at once, starting with the lowest ids. If `more` is true, repeat the request to delete the rest.
        Unknown parameters and fields are always refused. The other methods on this path access the document with the id `delete`.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DeleteMatching'}
      responses:
        '200':
          description: How many documents were deleted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MatchingDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/doc/{collection}/ask:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [embed]
      operationId: askDocs
      summary: Find the passages that answer a question
      description: |
        Ranks the passages of an embedded collection by meaning and by words. Every hit is true at `Kiss-Offset`: its document exists, has
        that passage, and matches the filter and the token's rules. A passage may be missing until the collection's status is `ready`.
        The default `language` is `english`.

        If the provider fails, needs more than two seconds, or answers with another model, the passages are ranked by words alone, and
        the default `language` is `none`. A collection without a setting gets 404. The other methods on this path access the document
        with the id `ask`.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Question'}
      responses:
        '200':
          description: The best passages.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Answer'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/embed/{collection}:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    get:
      tags: [embed]
      operationId: getEmbedding
      summary: Get the setting and the progress of an embedded collection
      description: |
        A token needs the permission to read the whole collection.

        `ready` covers the changes up to `min_offset`, or without that parameter up to `Kiss-Min-Offset`. If the request has neither, or only
        the header and `consistency=linearizable`, it covers all changes before the request, which needs a leader.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The status.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EmbedStatus'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [embed]
      operationId: headEmbedding
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    put:
      tags: [embed]
      operationId: setEmbedding
      summary: Set how a collection of documents is embedded
      description: |
        The node first embeds a probe. If the provider refuses it, the answer is 400, and if the provider cannot be reached or fails, 503
        `unavailable`. Both have the provider's message. While a member has a version below 0.8, the answer is 503 `overloaded`.

        The same body again changes nothing, so the request needs no `Idempotency-Key`. Another body builds its passages beside the active
        ones, and then replaces them at once. The active body cancels such a switch. A token needs the permission to write `*`. Unknown
        members are refused.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EmbedSetting'}
      responses:
        '200':
          description: The setting is stored. The passages are embedded in the background.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EmbedStatus'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    delete:
      tags: [embed]
      operationId: dropEmbedding
      summary: Delete the setting and the passages of a collection
      description: |
        The documents stay. A token needs the permission to write `*`. A node without `EMBED_URL` deletes a setting too, and answers
        `not_enabled` if there is none.
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Whether the collection had a setting.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Deleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/embed/{collection}/retry:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [embed]
      operationId: retryEmbedding
      summary: Try again what was set aside
      description: |
        Compares all documents with their passages, and queues those that lack some. A token needs the permission to write `*`.
      responses:
        '200':
          description: The status.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EmbedStatus'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector:
    get:
      tags: [vector]
      operationId: listCollections
      summary: List the collections by name
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The collections. Figures about files, segments and graphs refer to this node.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Collections'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [vector]
      operationId: headCollections
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/vector/{collection}:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    get:
      tags: [vector]
      operationId: getCollection
      summary: Describe a collection
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The collection, as it is on this node.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Collection'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [vector]
      operationId: headCollection
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    post:
      tags: [vector]
      operationId: createCollection
      summary: Create a collection
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CreateCollection'}
      responses:
        '200':
          description: Created.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CollectionCreated'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    delete:
      tags: [vector]
      operationId: dropCollection
      summary: Delete a collection with all its points
      description: A body or an unknown parameter is refused.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: Deleted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PointDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/add:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: addPoint
      summary: Write a point with a new id
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Point'}
      responses:
        '200':
          description: The write is stored on a majority of the voters and applied on this node.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/upsert:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: upsertPoint
      summary: Write a point
      description: Replaces the point with this id, including its metadata.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Point'}
      responses:
        '200':
          description: The write is stored on a majority of the voters and applied on this node.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/update:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: updatePoint
      summary: Change a point
      description: 'Fields that are missing or null stay unchanged, except that `"meta": null` clears the metadata. The expiry is kept.'
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PointUpdate'}
      responses:
        '200':
          description: Changed. If no field was given, nothing changes and there is no event.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/delete:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: deletePoint
      summary: Delete a point
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PointID'}
      responses:
        '200':
          description: Deleted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PointDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/upsert_batch:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: upsertPoints
      summary: Write several points
      description: |
        Points are written in order and succeed or fail independently. If the collection does not exist, the whole request fails.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PointBatch'}
      responses:
        '200':
          description: The result for each point, in order.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PointBatchResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/delete_batch:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: deletePoints
      summary: Delete several points
      description: |
        Points are deleted in order and succeed or fail independently. If the collection does not exist, the whole request fails.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/IDBatch'}
      responses:
        '200':
          description: The result for each id, in order.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PointBatchResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/delete_matching:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: deleteMatchingPoints
      summary: Delete the points whose metadata match a filter
      description: |
        Deletes up to 10,000 points at once, starting with the lowest ids. If `more` is true, repeat the request to delete the rest. Unknown
        parameters and fields are always refused.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DeleteMatching'}
      responses:
        '200':
          description: How many points were deleted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MatchingDeleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/vector/{collection}/get:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    get:
      tags: [vector]
      operationId: getPoint
      summary: Read a point
      parameters:
        - name: id
          in: query
          required: true
          description: At most MAX_ID_LEN bytes.
          schema: {type: string, minLength: 1}
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The point. Its vector is returned as it was sent.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/StoredPoint'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [vector]
      operationId: headPoint
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/vector/{collection}/list:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    get:
      tags: [vector]
      operationId: listPoints
      summary: Read all points
      description: |
        Each line is a point, in byte order of the ids. The set of ids is fixed at `Kiss-Offset`. A point that changes during the download
        may be sent in its new state, and a point that is deleted may be missing. If an error occurs, the connection is aborted.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: The points, in the format of `get`.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/x-ndjson:
              schema: {type: string, format: binary}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFoundAtOffset'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [vector]
      operationId: headPoints
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/vector/{collection}/find:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: findPoints
      summary: List and count points by their metadata
      description: |
        Returns a page of the points that match the filter, in byte order of their ids. If the response has `next`, send it as `after`
        to get the following page.

        The first `find` on a node indexes the fields of the filter and sorts the ids, which takes four bytes per vector and
        does not block writes. After that, fetching a page does not scan the whole collection, provided that there is no filter
        or the filter tests for equality. `count` visits every match, so request it only with the first page.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PointFind'}
      responses:
        '200':
          description: A page of points.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PointPage'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/vector/{collection}/search:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: searchPoints
      summary: Find the points nearest to a vector
      description: |
        Returns `k` hits, or all matching points if there are fewer. With `group_by`, the limit per group can reduce the number of hits.

        Depending on the collection's metric, the score is the cosine similarity (from -1 to 1), the inner product, or the negative
        Euclidean distance. A zero vector has a cosine similarity and an inner product of 0. With `exact`, the vector is compared with every
        point, and hits and scores are the same on every node.

        `filters` is an object of dotted paths into the metadata and expected values, or operators: `$eq $ne $gt $gte $lt $lte $in $nin
        $exists $contains $elemMatch $text`. `$and`, `$or` and `$not` combine filters. `{"$text": "word other"}` matches metadata whose
        strings contain all of these words, ignoring accents and case.

        **With `text`.** The score is the sum of 1 / (60 + rank) over both rankings (reciprocal rank fusion), and is meaningful
        only for ordering. Each ranking contributes its best 100 hits, or twice `k` if that is more. Equal text scores have
        equal rank. `min_score` applies only to the vector ranking. Phrases, excluded words and the option `match` apply only to
        the text ranking, so the vector ranking can still contribute hits that do not satisfy them. To require or exclude words
        for all hits, put `$text` in the filter. If the text contains no words, only the vector is used.

        `text_weight` shifts the balance between the text ranking and the vector ranking. With a weight of w, the scores of the
        text ranking are multiplied by 2w, and the scores of the vector ranking by 2(1 - w). Raise `text_weight` if the
        embedding model is weak on your data. With 0, the hits are ordered by the vector alone. With 1, the hits are ordered by
        the text alone. If fewer than `k` vectors match the text, the nearest vectors fill the remaining places with the score
        0.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Search'}
      responses:
        '200':
          description: The hits, best first. Equal scores are ordered by id.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Hits'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/vector/{collection}/search_batch:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: searchPointsBatch
      summary: Run several searches
      description: |
        All searches see the data as of `Kiss-Offset`. If a search is invalid, the whole request fails, and `operation` is the index of that
        search.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SearchBatch'}
      responses:
        '200':
          description: The hits of each search, in order.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HitsBatch'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}

  /v1/vector/{collection}/vacuum:
    parameters:
      - $ref: '#/components/parameters/CollectionPath'
    post:
      tags: [vector]
      operationId: vacuumCollection
      summary: Free the space of deleted points
      description: Does not change any data. 504 means that the vacuum has outlasted the request timeout and continues in the background.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      responses:
        '200':
          description: This node has finished, and its file has shrunk by `reclaimed_bytes`. The other nodes finish independently.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Vacuumed'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/tx:
    post:
      tags: [tx]
      operationId: transact
      summary: Run several operations atomically
      description: |
        Each operation takes the same fields and returns the same result as the equivalent standalone route. It sees the effects of the
        earlier operations. On every node, readers see either the whole transaction or none of it.

        If an operation fails, nothing is written, and the response is the error of that operation, with its zero-based index in
        `operation`. `state.check` fails with 409 unless the key has the revision `if_revision`, where 0 means that the key must not exist.
        `last_insert_rowid()` and `changes()` carry over from one `sql.exec` to the next.

        The events of a transaction carry `tx`, its first and last offset, and are sent together.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Transaction'}
      responses:
        '200':
          description: The result of each operation, in order.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TransactionResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/stream:
    get:
      tags: [stream]
      operationId: stream
      summary: Follow all changes after an offset
      description: |
        Server-sent events. Each has its type as `event`, its offset as `id`, and a record as `data` (schema `Record`). Offsets and bytes
        are the same on every node, so a client can resume on any of them with `Last-Event-ID`.

        If some of the requested events are no longer retained, the stream begins with `event: gap` (schema `Gap`), whose id is the offset
        of the last missing event. A starting position beyond the cluster's newest offset must come from another history. The stream then
        also sends a gap, and starts with the oldest event.

        With `since=now`, the stream starts after the offset in its `Kiss-Offset`. It first sends that position as an `id` without an event,
        or as the id of `event: start` to an EventSource in Firefox. With `progress=1`, the id is part of the `hello` event instead, unless
        the query has the parameter `strict`, in which case the id precedes `hello`.

        With `since=now`, the response waits like a read: until the node satisfies `min_offset` and `consistency`, and has applied its log
        after a restart. It fails with 503 after `wait_ms` (by default 5000). With `progress=1`, a `min_offset` that the leader has not
        reached either is taken to come from another cluster, and is ignored. Every other stream responds with 200 at once and then
        waits. Its connection is dropped if the wait exceeds `wait_ms` (by default REQUEST_TIMEOUT_SECS).

        The connection is also dropped when the node stops, and when a stale node has sent the events that it has. The client should then
        reconnect, preferably to another node. Streams ignore `Kiss-Max-Stale`. A request with `Accept: text/event-stream` gets a dropped
        connection instead of a 503 from a node that cannot serve it, because an EventSource gives up after an error status.

        `: keepalive` is sent after 15 seconds of silence. `progress=1` adds `hello` (schema `Hello`) at the start, `caught_up` (schema
        `CaughtUp`) after all existing events, and every 15 seconds `progress` (schema `Progress`) with an id, so that a client with a
        narrow filter has a recent position.

        With `progress=1` or `snapshot=1`, a client can always tell where a transaction ends. If the stream has sent some events of a
        transaction but filters out its last event, it immediately sends `progress` with the offset of that event. The same applies to a
        stream that resumes in the middle of the transaction.

        With `snapshot=1` the stream is a live view, from which a client can maintain a copy of the selected data. It begins with `snapshot`
        (schema `Snapshot`), which tells the client to discard its copy. All selected items follow as ordinary events without an id, then
        `caught_up` with an id, and then the changes. A live view resumes from a `Last-Event-ID`, and sends a new `snapshot` instead of a
        `gap`. In a snapshot, keys appear as `state_updated` and vectors as `vector_upserted`. A snapshot has no SQL rows: `tables` selects
        only later changes.

        With `limit`, the view contains only the first documents of a collection, and each `state_updated` has the document's `position`.
        Changes arrive in groups of events without ids: first deletions, then updates by ascending position. Each group ends with
        `progress`, which gives the offset at which the view equals the result of a find. Such a view always resumes with a new snapshot.

        A `Last-Event-ID` that is not a number is ignored. REQUEST_TIMEOUT_SECS does not end a stream.

        With a token, the stream contains only what the token may read, and asking for a `collection` or `tables` that it may not read
        causes a 403. When the token expires, the stream sends `event: expired` and ends. If the next token has different permissions, begin
        a live view with a new snapshot instead of resuming it.

        **Views with `limit`.** To apply a group, remove the deleted and the
        updated documents from your list, and then insert each updated one at its `position`, in the order received.

        - A document that drops out of the first `limit` documents is sent as a deletion with the reason `unmatched`. A document
          that enters them is sent as an update.
        - A group may cover several writes, but never a part of a transaction. Writes that do not affect the documents in the
          view cause no events.
        - `limit` is at most `MAX_DOC_FIND`. The view has no vectors, cannot sort by `$score`, and takes no `types`, `key_prefix`
          or `tables`.

        **SQL events:**

        - `key` has the columns of the primary key, or `rowid` if the table has none. Its values have the format of SQL
          `params`, so you can use them to query the row; for example, a blob is `{"blob":"AQID"}`. Two kinds of key values
          cannot be passed back this way: infinity, which becomes `null`, and text that is not UTF-8.
        - An update that changes the key also has `old_key`. An update that changes the rowid, or an `INTEGER PRIMARY KEY`, is
          listed as a delete and an insert.
        - `tables` is never truncated. It also names virtual tables, and tables that were altered, dropped or created from a
          query, although their rows are not listed. A renamed table appears under both names. The internal "shadow" tables in
          which SQLite stores a virtual table are omitted, as is a table that one request both creates and drops.

        **Rules.** To apply rules to a stream, a node needs the previous value of each changed item. The node keeps these values
        for the events in its memory (`LIVE_BROADCAST_CAPACITY`), and for events that a connected stream has not read yet. If a
        resumed stream reaches an update or deletion whose previous value is gone, the node cannot tell whether the bearer could
        see the item. The stream then gets a `gap` event and skips to the current offset; a live view gets a new snapshot
        instead.
      parameters:
        - name: Last-Event-ID
          in: header
          description: Start after this offset. Overrides `since`.
          schema: {type: string}
        - $ref: '#/components/parameters/StreamCluster'
        - name: lastEventId
          in: query
          description: The same as the header `Last-Event-ID`, for clients that cannot set headers. The header takes precedence.
          schema: {type: string}
        - name: access_token
          in: query
          description: A token, for clients that cannot set the Authorization header. The API key is not accepted here.
          schema: {type: string}
        - name: since
          in: query
          description: Start after this offset. `now` starts after the newest event, and `oldest` starts with the oldest retained event.
          schema: {type: string, default: "0", pattern: '^([0-9]+|now|oldest)$'}
        - name: types
          in: query
          description: Only these event types, separated by commas. At least one of them must be a known type.
          schema: {type: string}
        - name: key_prefix
          in: query
          description: Only events whose key has this prefix.
          schema: {type: string}
        - name: prefix
          in: query
          description: The same as key_prefix.
          schema: {type: string}
        - name: collection
          in: query
          description: Only events of this collection, documents included.
          schema: {type: string}
        - name: filter
          in: query
          description: |
            A filter in JSON, as in a find. It requires `collection`, and selects documents by their content and vectors by their metadata.
            An item that stops matching is reported as deleted, with the reason `unmatched`. After a resume, such deletions may also be
            reported for items that never matched.
          schema: {type: string}
        - name: filters
          in: query
          description: The same as filter.
          schema: {type: string}
        - name: tables
          in: query
          description: Only SQL events that have changed one of these tables, separated by commas. Events selected by `collection` or `key_prefix` are sent as well.
          schema: {type: string}
        - name: snapshot
          in: query
          description: If 1, begin with a snapshot of the current data. Cannot be combined with `since`.
          schema: {type: string, enum: ["0", "1"], default: "0"}
        - name: limit
          in: query
          description: The number of documents in the view, at most MAX_DOC_FIND. Requires `snapshot=1` and `collection`. Cannot be combined with `types`, `key_prefix` or `tables`.
          schema: {type: integer, format: int, minimum: 1}
        - name: sort
          in: query
          description: The sort order as in a find, except `$score`, given as comma-separated paths or a JSON array. Requires `limit`. The default order is by id.
          schema: {type: string}
        - name: progress
          in: query
          description: If 1, also send `hello`, `caught_up` and `progress`.
          schema: {type: string, enum: ["0", "1"], default: "0"}
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200': {$ref: '#/components/responses/Stream'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [stream]
      operationId: headStream
      summary: Like GET, but return only the headers and open no stream
      responses:
        '200': {$ref: '#/components/responses/StreamHead'}
        default: {$ref: '#/components/responses/Head'}

  /v1/events:
    get:
      tags: [stream]
      operationId: events
      summary: The old name of /v1/stream
      deprecated: true
      parameters:
        - name: Last-Event-ID
          in: header
          schema: {type: string}
        - $ref: '#/components/parameters/StreamCluster'
        - name: lastEventId
          in: query
          description: The same as the header `Last-Event-ID`, for clients that cannot set headers. The header takes precedence.
          schema: {type: string}
        - name: access_token
          in: query
          description: A token, for clients that cannot set the Authorization header. The API key is not accepted here.
          schema: {type: string}
        - name: since
          in: query
          schema: {type: string, default: "0", pattern: '^([0-9]+|now|oldest)$'}
        - name: types
          in: query
          schema: {type: string}
        - name: key_prefix
          in: query
          schema: {type: string}
        - name: collection
          in: query
          schema: {type: string}
        - name: prefix
          in: query
          description: The same as key_prefix.
          schema: {type: string}
        - name: limit
          in: query
          schema: {type: integer, format: int, minimum: 1}
        - name: sort
          in: query
          schema: {type: string}
        - name: filter
          in: query
          schema: {type: string}
        - name: filters
          in: query
          schema: {type: string}
        - name: tables
          in: query
          schema: {type: string}
        - name: snapshot
          in: query
          schema: {type: string, enum: ["0", "1"], default: "0"}
        - name: progress
          in: query
          schema: {type: string, enum: ["0", "1"], default: "0"}
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200': {$ref: '#/components/responses/Stream'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [stream]
      operationId: headEvents
      summary: Like GET, but return only the headers and open no stream
      deprecated: true
      responses:
        '200': {$ref: '#/components/responses/StreamHead'}
        default: {$ref: '#/components/responses/Head'}

  /v1/sql/query:
    post:
      tags: [sql]
      operationId: sqlQuery
      summary: Run a query
      description: |
        One `SELECT`, `WITH`, `VALUES`, `EXPLAIN`, or a `PRAGMA` that only reads. It sees the tables as they are at `Kiss-Offset`.
        Statements that write are refused. The answer may have 10,000 rows and 4 MiB, or a single row of up to 9 MiB.

        With `Accept: application/x-ndjson`, the answer is not limited: the first line has `columns` and `types`, and each further line is
        a row. If an error occurs, it is the last line, an object with `error`. Within a `transaction`, such an answer is
        limited to 64 MiB. The weights in `Accept` decide between the two types, and a tie selects NDJSON, but a wildcard never does. Generated
        clients accept all types that a response lists, so the response below lists only JSON.

        An NDJSON query fails with `overloaded` if 4 GiB are written to the database
        while it runs. A client may read nothing for two minutes, and then for up to another hour. In that hour, the response
        is cut off if another query needs its place, if the node needs the disk space that it holds, or if the node installs a
        snapshot or stops.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/Step'
        - $ref: '#/components/parameters/StatementTimeout'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLQuery'}
      responses:
        '200':
          description: The rows.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SQLRows'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/live:
    post:
      tags: [sql]
      operationId: sqlLive
      summary: Follow the results of queries
      description: |
        Runs statements that `/v1/sql/query` accepts, and sends their results again whenever they differ. The first run is a
        query, with its permission and its errors. The error of a statement has its index as `operation`. Unknown members and
        parameters are refused. `Last-Event-ID`, `Kiss-Max-Stale` and `Kiss-Statement-Timeout` are ignored.

        The response has the keepalives of `/v1/stream`, and its events have no `id`.

        | event | data |
        |---|---|
        | `result` | `{"offset":41,"results":[{"rows":[{"n":3}],"columns":["n"]},null]}` |
        | `error` | The error of a later run that a query would answer with 400. The response ends. |
        | `expired` | `{}`. The token has expired, and the response ends. |

        Each element of `results` is a whole result, or `null` if that result is unchanged on this connection. All results
        equal queries at `offset`, which never decreases. Together they may have 1 MiB, or the error is `SQLITE_TOOBIG`.

        After any other failure, and whenever `/v1/stream` would, the connection breaks off. To resume, repeat the request on
        any node, with the last `offset` as `min_offset`.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLLive'}
      responses:
        '200':
          description: The results, as server-sent events.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
          content:
            text/event-stream:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/exec:
    post:
      tags: [sql]
      operationId: sqlExec
      summary: Run statements that write
      description: |
        One statement as `sql` and `params`, several as `statements`, or a script. All of them take effect or none. They run on every node
        with the same clock and random numbers, and cause one event.

        A script is a text of many statements, such as a dump. Send it as `sql` with `"script": true`, or as the body with the type
        `application/sql`. `PRAGMA foreign_keys=OFF` holds until the end of the request, when the foreign keys are checked.

        While another transaction or a slow statement holds the write lock, the request waits. Within a `transaction`, a single statement
        may also be `SAVEPOINT`, `RELEASE` or `ROLLBACK TO`, and the pragmas about foreign keys stay in effect until the commit.

        The response to a script has the total numbers of statements and changed rows, and the individual results of the first 1,024
        statements. An error identifies the statement that failed. A dump may contain virtual tables only of type `fts5`; their
        index is rebuilt.

        **Limits.** A statement that exceeds a limit fails with `sqlite_error`, and nothing is written. Some limits have their
        own error codes. Too many writes in a transaction cause `payload_too_large`, and too many savepoints cause
        `invalid_argument`. Too many transactions, waiting requests or NDJSON queries cause `overloaded`. For a query that
        returns NDJSON, the limit on work applies to each row separately rather than to the whole query.

        For text functions, full-text search and JSON, the bytes processed count toward the limit on work per request. Within
        that limit, one `UPDATE` can process a few hundred megabytes, and full-text search can index about 50 MB. Split larger
        changes into several requests. The full-text commands `optimize`, `rebuild`, `merge` and `integrity-check` have no time
        limit. Each of them counts as 1/200 of the work limit, so a request can run at most 200.

        Further limits:

        | subject | limit |
        |---|---|
        | value or row | 8 MiB; 2 MiB until all members are upgraded from 0.9.0 |
        | text of a statement | 2 MiB |
        | pattern of `LIKE` or `GLOB` | 1,000 bytes |
        | pattern of `REGEXP` | 1,000 bytes, and about 478 plain characters; classes, alternatives and repetitions count as several |
        | depth of an expression | 1,000 |
        | terms of a compound `SELECT` | 500 |
        | rows that a request returns, with 16 bytes for each value besides its text or blob | 8 MiB, or a single row of up to 9 MiB |
        | names of the returned columns, or of the changed tables | 8 MiB |
        | statements in a script | 1,048,576 |
        | statements and parameters of a request, with a copy of a named value for each statement | 20 to 32 MiB, depending on the node's memory |
        | concurrent NDJSON queries per node that exceed the usual row limit | 16 |
        | nested savepoints | 256 |
        | open transactions | 4,096 |
        | requests that wait for the write lock | 8,192 and 64 MiB |
        | temporary tables and indexes of a transaction | 512 MiB |
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/BusyTimeout'
        - $ref: '#/components/parameters/Step'
        - $ref: '#/components/parameters/Drafts'
        - $ref: '#/components/parameters/StatementTimeout'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SQLExec'
          application/sql:
            schema: {type: string}
      responses:
        '200':
          description: The result of the statement, or of each of the `statements`.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Step: {$ref: '#/components/headers/KissStep'}
            Kiss-Drafts: {$ref: '#/components/headers/KissDrafts'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SQLDone'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/begin:
    post:
      tags: [sql]
      operationId: sqlBegin
      summary: Begin a transaction
      description: |
        Send the id as `transaction` to `/v1/sql/query`, `/v1/sql/exec`, `/v1/sql/commit` and `/v1/sql/rollback`, on any node and with the
        same API key or token. The transaction outlives a failover. It is rolled back `timeout_ms` after its last statement, or five
        minutes after its begin; requests then fail with 409 `transaction_ended`.

        A node keeps up to 256 earlier versions of the database, so that transactions which have not written yet see a stable
        snapshot. If the version that a transaction needs is gone, its query fails with `SQLITE_BUSY_SNAPSHOT`. A node loses old
        versions when it restarts, after 4 GiB of later writes, or when keeping them would fill its disk.

        Here, `Kiss-Statement-Timeout` sets the time limit of the whole transaction, and lifts the other limits for all its
        statements. If only individual statements have the header, the transaction's lifetime is extended to cover their
        timeouts, and these statements never run as drafts.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/BusyTimeout'
        - $ref: '#/components/parameters/MaxStale'
        - name: Kiss-Drafts
          in: header
          description: Announces that the client will use drafts, which are statements that a node answers before it replicates them. The transaction id then begins with `0`, and a commit with that id needs `Kiss-Step`.
          schema: {type: string, enum: [allow]}
        - $ref: '#/components/parameters/StatementTimeout'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLBegin'}
      responses:
        '200':
          description: The transaction is open.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Step: {$ref: '#/components/headers/KissStep'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SQLTransaction'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/redo:
    post:
      tags: [sql]
      operationId: sqlRedo
      summary: Send a draft again
      description: |
        A draft is a statement that a node has answered before replicating it. After the error `drafts_missing`, resend the drafts of the
        transaction in order, each with the body of its original request to `/v1/sql/exec` and the `Kiss-Step` of the original response.
        Then repeat the failed request. A draft that is already in the log is ignored.

        To use drafts in your own client, send one request at a time and follow these steps:

        1. Send `Kiss-Drafts: allow` with the `begin`. The returned transaction id then starts with an extra `0`, which marks a
           transaction that may have drafts. A commit that uses the marked id without a `Kiss-Step` header fails with 409
           `drafts_missing`, so that another program cannot commit the transaction without your drafts. Remove this marker from
           the id when you send your own commit.
        2. The header `Kiss-Step` identifies the statements that the transaction has run so far. Once a response has this
           header, send its latest value with each `exec`, `query` and `commit`. An error response may carry `Kiss-Step` too.
        3. Add `Kiss-Drafts: allow` to the first attempt of each `exec`, and never to a retry.
        4. Whenever the response to an `exec` has a `Kiss-Step`, save that value and the request body. The response header
           `Kiss-Drafts` says how many of the most recent statements are not in the log yet, so keep at least that many saved
           statements. If that header is absent, you can discard all saved statements.
        5. After 409 `drafts_missing`, send each saved statement to `/v1/sql/redo`, with its `Kiss-Step`. Then repeat the failed
           request.

        To pass the transaction to another program, stop sending `Kiss-Drafts: allow`, and send your saved statements to
        `/v1/sql/redo`. Give the other program the id without the marker, followed by a dot and the `Kiss-Step` of the last
        draft. A request with such an id waits about 2.5 seconds for the drafts to reach the log, and fails with
        `drafts_missing` if they do not.

        With drafts, a short `immediate` transaction costs only two writes to the log, the begin and the commit, even if the
        nodes are in different regions. A node accepts drafts only for a short time, counted from the start of the transaction's
        last write to the log. This *draft window* lasts an eighth of `timeout_ms`, but at most one second. A statement that
        arrives after the window is written to the log, which is slower. Replicating a write uses up part of the window, so keep
        `timeout_ms` above ten times the round-trip time between the nodes. A transaction that holds the write lock times out
        only after it has been idle for `timeout_ms` plus the draft window.

        If the statements in the log do not match the `Kiss-Step` that the client sends, the transaction is rolled back. When
        disk or memory is nearly full, a draft may succeed and the commit then fail with `insufficient_storage`.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/Step'
        - $ref: '#/components/parameters/StatementTimeout'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLExec'}
      responses:
        '200':
          description: The draft is in the log, with its original result.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/commit:
    post:
      tags: [sql]
      operationId: sqlCommit
      summary: Commit a transaction
      description: |
        All changes become visible at once, with one event. If a deferred foreign key is violated, the transaction is rolled back.
        If the id begins with `0`, a commit without `Kiss-Step` fails with 409 `drafts_missing`, and the transaction stays open.
        The same holds for an id of the form `ID.STEP` if the drafts up to that `Kiss-Step` do not reach the log within about 2.5 s.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/Step'
        - $ref: '#/components/parameters/StatementTimeout'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLTransaction'}
      responses:
        '200':
          description: The transaction is committed.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/rollback:
    post:
      tags: [sql]
      operationId: sqlRollback
      summary: Roll a transaction back
      description: |
        Discards the changes of the transaction. No event is created.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SQLTransaction'}
      responses:
        '200':
          description: The transaction is rolled back.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/sql/abort:
    post:
      tags: [cluster]
      operationId: sqlAbort
      summary: Abort the running statement
      description: |
        Aborts the statement or the transaction that holds the write lock, and discards its changes. A statement outside a transaction fails
        with `SQLITE_INTERRUPT`. A token needs the permission to write `*`.
      responses:
        '200':
          description: The statement or transaction that held the write lock, if any, has been aborted.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema:
                type: object
                required: [aborted]
                properties:
                  aborted: {type: boolean, description: False if nothing held the lock.}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/file/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: The name of a text in the statement set of the token, or in the public set for a download without a credential.
        schema: {type: string}
      - name: values
        in: query
        description: |
          The parameters of the text, each as a member of the query string, as in `?id=7`. They are bound as text. A name must
          begin with an ASCII letter. `min_offset`, `wait_ms`, `consistency` and `strict` keep their meaning, and are not bound.
        style: form
        explode: true
        schema: {type: object, additionalProperties: {type: string}}
    post:
      tags: [file]
      operationId: uploadFile
      summary: Call a write with the body as a blob
      description: |
        Works like `CALL name` on `/v1/sql/exec`. The body is the blob `:body`, and its `Content-Type` is the text `:type`, by default
        `application/octet-stream`. The query string cannot set these two. The request times out only if no part of its body
        arrives for REQUEST_TIMEOUT_SECS. It gets 401 if the token expires before the body is complete.

        The uploads of a bearer with a rate have an account of their own with that rate. An upload waits for its turn, and gets 429
        only if that would take longer than REQUEST_TIMEOUT_SECS, or if 250 uploads of the bearer are open.
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/BusyTimeout'
        - $ref: '#/components/parameters/MaxStale'
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: The result of the text's last statement.
          headers:
            Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SQLDone'}
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/FileUnauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    get:
      tags: [file]
      operationId: downloadFile
      summary: Call a query, and get the blob in its row
      description: |
        Works like `CALL name` on `/v1/sql/query`, also for `HEAD`, a range and a 304. The query must return at most one row:

        | column | use |
        |---|---|
        | `body` | The response's body, a blob or a text. NULL means that there is no file. |
        | `type` | Optional: `Content-Type`. NULL, a multipart type, more than 512 bytes and anything but a media type become `application/octet-stream`. |
        | `name` | Optional: its first 512 bytes are the `filename` in `Content-Disposition: inline`. |
        | `max_age` | Optional: the seconds for which a cache may keep the file. `Cache-Control` is then `public` for a visitor and `private` for a bearer. Without it, it is `private, no-cache`. |

        The response has `Content-Security-Policy: sandbox`, `X-Content-Type-Options: nosniff` and `Vary: Authorization`, and is never
        compressed. It is cut off if the client accepts nothing for two minutes, or for three seconds while other downloads need its memory.

        Downloads have an account of their own, like uploads, in which requests and bytes count a tenth.
      parameters:
        - $ref: '#/components/parameters/MinOffsetHeader'
        - $ref: '#/components/parameters/MinOffset'
        - $ref: '#/components/parameters/WaitMs'
        - $ref: '#/components/parameters/Consistency'
        - $ref: '#/components/parameters/MaxStale'
        - {name: Range, in: header, description: 'The bytes to send, as in `bytes=0-1023`. With several ranges, the whole file is sent.', schema: {type: string}}
        - {name: If-Range, in: header, description: The `ETag` for which `Range` holds. Another file is sent whole., schema: {type: string}}
        - {name: If-None-Match, in: header, description: The `ETag` of the file that the client has., schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/File'}
        '206': {$ref: '#/components/responses/File'}
        '304':
          description: The file matches `If-None-Match`.
        '400': {$ref: '#/components/responses/BadSQL'}
        '401': {$ref: '#/components/responses/FileUnauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404':
          description: '`not_found`: the query has found no file. `not_enabled`: SQL is off.'
          headers:
            Kiss-File:
              description: Tells a missing file from the 404 of a node that lacks this route.
              schema: {type: string, enum: [missing]}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '412':
          description: '`revision_mismatch`: the file does not match `If-Match`.'
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '416':
          description: '`invalid_argument`: `Range` is malformed, or lies outside the file.'
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    head:
      tags: [file]
      operationId: headFile
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v2:
    get:
      tags: [libsql]
      operationId: hrana2
      summary: Whether version 2 of the protocol is supported
      security: [{}]
      responses:
        '200':
          description: The version is supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
    head:
      tags: [libsql]
      operationId: headHrana2
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v2/pipeline:
    post:
      tags: [libsql]
      operationId: hrana2Pipeline
      summary: Run requests on a stream
      description: |
        - Consecutive writes in a batch or script are replicated together in one round trip, as is a `batch()` that contains
          only writes. Within a transaction, the statements of one pipeline run as drafts: the node runs them
          immediately, and replicates them together at the end of the pipeline.
        - A batch that begins a transaction and writes in it takes the write lock at once, so concurrent batches do not conflict.
        - With a token that only reads, `BEGIN` begins a read-only transaction, and `BEGIN IMMEDIATE` is refused.

        Consecutive writes in a batch are replicated as one group. The whole group fails if one of its writes causes an error
        that ends the transaction, or causes any error while foreign keys are off. The error is then reported for the first
        write of the group, even if a later write caused it.

        `last_insert_rowid` is null unless the statement is an `INSERT` or a `REPLACE` and a row has been inserted.

        `PRAGMA foreign_keys=OFF` also keeps `DROP TABLE` from changing child rows on the credential's other streams, for
        an hour or until an `ON` that follows the drop of a parent. Its own stream's `ON` also ends it if no table was copied
        or dropped, and no other stream has sent `OFF`. No `ON` ends it while a copied table awaits its drop, and a stream
        that sends both pragmas but no write changes nothing. A drop is not protected if its stream has never sent `OFF`, and its request has
        `ON` and a copy of the table before it, and no rename. The cluster remembers the pragma in a key that begins with
        `_kissvdb.libsql:`, unless the credential only reads or the same request turns it on again. If that key cannot be
        written, the whole request fails and its stream is closed. The status is 504 if statements may have taken effect.

        | subject | limit |
        |---|---|
        | response | 32 MiB |
        | requests in a pipeline, steps in a batch, statements in a sequence | 65,536 |
        | stored SQL of a stream | 1,024 texts, and 2 MiB unless the same pipeline closes the stream |
        | time for a whole pipeline | `REQUEST_TIMEOUT_SECS` |
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/HranaPipeline'}
      responses:
        '200':
          description: Each request has a result, which may be an error.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HranaResults'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v3:
    get:
      tags: [libsql]
      operationId: hrana3
      summary: Whether version 3 of the protocol is supported
      security: [{}]
      responses:
        '200':
          description: The version is supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Done'}
    head:
      tags: [libsql]
      operationId: headHrana3
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v3/pipeline:
    post:
      tags: [libsql]
      operationId: hrana3Pipeline
      summary: Run requests on a stream
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/HranaPipeline'}
      responses:
        '200':
          description: Each request has a result, which may be an error.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HranaResults'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v3/cursor:
    post:
      tags: [libsql]
      operationId: hrana3Cursor
      summary: Run a batch on a stream, and return its results as lines
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [batch]
              properties:
                baton: {$ref: '#/components/schemas/HranaBaton'}
                batch: {$ref: '#/components/schemas/HranaBatch'}
      responses:
        '200':
          description: The first line has the baton. Each step that has run then produces either `step_begin`, its rows and `step_end`, or `step_error`.
          content:
            application/x-ndjson:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotEnabled'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/cluster:
    get:
      tags: [cluster]
      operationId: getCluster
      summary: The members, as this node sees them
      responses:
        '200':
          description: The cluster.
          headers:
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Cluster'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
    head:
      tags: [cluster]
      operationId: headCluster
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}

  /v1/cluster/members:
    post:
      tags: [cluster]
      operationId: addMember
      summary: Add a member
      description: |
        The node may already be running, or start later with CLUSTER_JOIN. This route also readmits a member that was removed.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [id, address]
              properties:
                id: {type: string, minLength: 1}
                address: {type: string, minLength: 1, description: 'The peer address of the node, as host:port.'}
                voter: {type: boolean, nullable: true, description: 'If false, the node becomes a read replica. The default is true.'}
      responses:
        '200': {$ref: '#/components/responses/OK'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}

  /v1/cluster/members/{id}:
    delete:
      tags: [cluster]
      operationId: removeMember
      summary: Remove a member permanently
      description: |
        The member refuses all requests from then on and does not rejoin by itself. A leader first hands over leadership. The status is 400
        if the remaining voters that are running would not form a majority.
      parameters:
        - name: id
          in: path
          required: true
          schema: {type: string}
      responses:
        '200':
          description: Removed.
          headers:
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Deleted'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}

  /v1/cluster/members/{id}/rebuild:
    post:
      tags: [cluster]
      operationId: rebuildMember
      summary: Replace the data of a member that has halted or is stuck
      description: |
        The member moves its data to `DATA_DIR/halted-TIME`, and copies a current snapshot from the leader in the background. The status is 400
        if the member is the leader or is up to date, or if the other voters that are up to date do not form a majority.
      parameters:
        - name: id
          in: path
          required: true
          schema: {type: string}
      responses:
        '200':
          description: The rebuild has begun.
          headers:
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Backups'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}

  /v1/cluster/leader:
    post:
      tags: [cluster]
      operationId: transferLeadership
      summary: Hand over leadership
      description: The choice overrides `CLUSTER_PRIORITY` until the next election.
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties:
                id: {type: string, minLength: 1, nullable: true, description: The new leader. By default an up-to-date voter.}
      responses:
        '200': {$ref: '#/components/responses/OK'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/UnsupportedMediaType'}
        '422': {$ref: '#/components/responses/Unprocessable'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}

  /v1/backup:
    get:
      tags: [cluster]
      operationId: getBackup
      summary: Download a backup of all data as one file
      description: |
        Any node can create a backup while it serves requests. `Kiss-Offset` is the newest change in the backup. If the connection is lost,
        the file is incomplete, and `kissvdb restore` refuses it.
      responses:
        '200':
          description: The file.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}
    head:
      tags: [cluster]
      operationId: headBackup
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    post:
      tags: [cluster]
      operationId: getBackupChanges
      summary: Download the increment that `kissvdb backup` adds to a folder or bucket
      description: The response omits the files that the destination already has. It is not a complete backup, and its format may change.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                files:
                  type: array
                  description: The files of the last backup.
                  items: {type: object, additionalProperties: true}
      responses:
        '200':
          description: The files that the destination lacks.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/backups:
    get:
      tags: [cluster]
      operationId: listBackups
      summary: List the newest full backups at the destination of the continuous backup
      responses:
        '200':
          description: At most 50 backups, the oldest first.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Backups'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
    head:
      tags: [cluster]
      operationId: headBackups
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    post:
      tags: [cluster]
      operationId: startBackup
      summary: Begin a full backup
      description: The backup is stored at the destination of the continuous backup. `GET /v1/backups` says whether this node is still writing it. If it fails, this node reports the warning `full_backup`, and retries every minute until it succeeds or the node stops.
      responses:
        '200':
          description: The backup has started.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema:
                type: object
                required: [running]
                properties:
                  running: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}

  /v1/cluster/checksum:
    get:
      tags: [cluster]
      operationId: listChecksums
      summary: The last 16 checksums of this node, oldest first
      responses:
        '200':
          description: The checksums.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema:
                type: array
                maxItems: 16
                items: {$ref: '#/components/schemas/Checksum'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
    head:
      tags: [cluster]
      operationId: headChecksums
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
    post:
      tags: [cluster]
      operationId: addChecksum
      summary: Make every node compute a hash of its data
      description: Returns this node's hash. All nodes must have the same hash for the same index.
      responses:
        '200':
          description: The checksum.
          headers:
            Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
            Kiss-Node: {$ref: '#/components/headers/KissNode'}
            Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Checksum'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '408': {$ref: '#/components/responses/BodyTimeout'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        '507': {$ref: '#/components/responses/InsufficientStorage'}

  /v1/health:
    get:
      tags: [operation]
      operationId: health
      summary: Whether the process answers
      security: [{}]
      responses:
        '200':
          description: Always `ok`.
          content:
            text/plain:
              schema: {type: string, enum: [ok]}
    head:
      tags: [operation]
      operationId: headHealth
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
  /livez:
    get:
      tags: [operation]
      operationId: livez
      summary: Whether the process works. If this fails, restart it
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Checks'}
        '503': {$ref: '#/components/responses/ChecksFailed'}
    head:
      tags: [operation]
      operationId: headLivez
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /readyz:
    get:
      tags: [operation]
      operationId: readyz
      summary: Whether this node should receive requests
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Checks'}
        '503': {$ref: '#/components/responses/ChecksFailed'}
    head:
      tags: [operation]
      operationId: headReadyz
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /v1/metrics:
    get:
      tags: [operation]
      operationId: metrics
      summary: Prometheus metrics
      responses:
        '200':
          description: The metrics, in the text format.
          content:
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
    head:
      tags: [operation]
      operationId: headMetrics
      summary: Like GET, but return only the headers
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /debug/pprof/{file}:
    get:
      tags: [operation]
      operationId: getProfile
      summary: A profile of this process, for `go tool pprof`
      description: |
        `profile` is where the CPU spends its time, `heap` what is in memory, and `goroutine` what the process is doing. `trace` is for
        `go tool trace`. `/debug/pprof/` lists all names. Without an API key, only clients on the same machine get profiles.
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
        - name: seconds
          in: query
          description: How long `profile` and `trace` record.
          schema: {type: integer, format: int, minimum: 1, maximum: 300, default: 30}
        - name: debug
          in: query
          description: With 1 or 2, the profile is returned as text. This does not apply to `profile` and `trace`.
          schema: {type: integer, format: int, minimum: 0, maximum: 2, default: 0}
      responses:
        '200':
          description: The profile.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '429': {$ref: '#/components/responses/RateLimited'}
        '500': {$ref: '#/components/responses/Internal'}
        '503': {$ref: '#/components/responses/Unavailable'}
    head:
      tags: [operation]
      operationId: headProfile
      summary: Like GET, but return only the headers
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /:
    get:
      tags: [operation]
      operationId: home
      summary: The web console
      security: [{}]
      responses:
        '304': {description: The cached copy of the client is up to date.}
        '200':
          description: The page. It connects only to the members of the cluster, and names their URLs.
          content:
            text/html:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
    head:
      tags: [operation]
      operationId: headHome
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /console/{file}:
    get:
      tags: [operation]
      operationId: consoleFile
      summary: A script, style sheet or other asset of the page
      security: [{}]
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
      responses:
        '200':
          description: A file.
          content:
            '*/*':
              schema: {}
        '304': {description: The cached copy of the client is up to date.}
        '404': {$ref: '#/components/responses/NotFound'}
    head:
      tags: [operation]
      operationId: headConsoleFile
      summary: Like GET, but return only the headers
      security: [{}]
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /docs:
    get:
      tags: [operation]
      operationId: docs
      summary: This API description as a web page
      security: [{}]
      responses:
        '304': {description: The cached copy of the client is up to date.}
        '200':
          description: The page. It loads nothing from other hosts.
          content:
            text/html:
              schema: {type: string}
    head:
      tags: [operation]
      operationId: headDocs
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
  /docs/{file}:
    get:
      tags: [operation]
      operationId: docsFile
      summary: A script, style sheet or other asset of the page
      security: [{}]
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
      responses:
        '200':
          description: A file.
          content:
            '*/*':
              schema: {}
        '304':
          description: The cached copy of the client is up to date.
        '404': {$ref: '#/components/responses/NotFound'}
    head:
      tags: [operation]
      operationId: headDocsFile
      summary: Like GET, but return only the headers
      security: [{}]
      parameters:
        - name: file
          in: path
          required: true
          schema: {type: string}
      responses:
        '200': {$ref: '#/components/responses/Head'}
        default: {$ref: '#/components/responses/Head'}
  /openapi.yaml:
    get:
      tags: [operation]
      operationId: openapi
      summary: This API description
      security: [{}]
      responses:
        '304': {description: The cached copy of the client is up to date.}
        '200': {$ref: '#/components/responses/Spec'}
    head:
      tags: [operation]
      operationId: headOpenapi
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
  /docs/openapi.yaml:
    get:
      tags: [operation]
      operationId: docsOpenapi
      summary: This API description
      security: [{}]
      responses:
        '304': {description: The cached copy of the client is up to date.}
        '200': {$ref: '#/components/responses/Spec'}
    head:
      tags: [operation]
      operationId: headDocsOpenapi
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}
  /client.js:
    get:
      tags: [operation]
      operationId: clientModule
      summary: The JavaScript client, as a module
      description: A page or program that imports the client from a node gets the version that matches the node.
      security: [{}]
      responses:
        '304': {description: The cached copy of the client is up to date.}
        '200':
          description: The module.
          content:
            text/javascript:
              schema: {type: string}
    head:
      tags: [operation]
      operationId: headClientModule
      summary: Like GET, but return only the headers
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Head'}

components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: |
        The API key of the cluster, or a token, which gives access to a part of the data. If no key is set, every route is open.

        With OIDC_SQL_SET, a JWT of the OpenID provider is accepted too. It grants that statement set and nothing else. If its key is
        unknown, the request waits until the node has fetched the provider's keys, and gets 503 `overloaded` if that fails.

        With PUBLIC_SQL_SET, a request without any credential may call the queries of that set on `/v1/sql/query` and `/v1/sql/live`,
        unless they have a parameter that begins with `_`. Anything else but a gated read gets 401, also as the error of a later live run. Such a
        request has the rate PUBLIC_RATE for its address, a body of at most 64 KiB, and a limited result even as NDJSON.

        With GATED_COLLECTIONS, the bearer of a set and a request without a credential may get, find, search and ask the documents of
        these collections, and get them with `/v1/state/batch_get`, unless a token's own grants allow reading the collection. The
        set's query `may_read` runs at the offset of the read, with `:resource` such as `doc/help`. Its column `filter` is TRUE, or
        a filter that acts as a rule for reading. No row, NULL, FALSE or a missing query gives 403, or 401 without a credential,
        except in `batch_get`. Any other result, or a filter that contains `null` or `{}`, gives 400. Questions beyond PUBLIC_QUESTIONS
        are ranked by words alone.

        A token with a `sub` can name a statement set in its claim `sql`, such as `{"set":"app","params":{"_me":7}}`. The set consists of
        the rows with that `set_name` in the table `kissvdb_statements(set_name, name, sql)`. To run a text, the bearer sends exactly
        `CALL`, a space and the name as `sql`: `{"sql":"CALL add","params":{"item":"pen"}}`. This needs no access to the resource `sql`.
        Scripts, `/v1/tx` and libSQL's protocol do not resolve calls. An unknown name gets 403, or 503 if the leader cannot confirm it.

        A query uses the text at its offset, and a write the text at its place in the log. A text that writes may have several statements,
        and answers with the last result. A call of a set gets 403 with a `transaction`, with `expect_rows`, or beside another statement
        of a write. If the text changes between two attempts with one Idempotency-Key, the second may be refused although the first has
        taken effect; such a refusal has no Idempotency-Replayed. In a text, `:_sub` is the subject unless `params` sets it, and
        `:_claim_NAME` is a claim of a provider's token, or else NULL.

        In place of `set`, the claim can list `statements`, such as `{"add":"INSERT INTO orders VALUES (:_me, :item)"}`. Their calls can
        be combined like other statements, and need the resource `sql` only within a `transaction`.

        Parameters whose names begin with `_` come only from the token. The `params` of a call are absent, null, `[]`, or an object whose
        names begin with an ASCII letter. A parameter without a value, `?` and `?1` get 400. The statements that a write calls count
        toward MAX_BODY_BYTES.
    header:
      type: apiKey
      in: header
      name: X-API-Key
      description: The API key, for use behind a proxy that needs the Authorization header itself. Tokens are not accepted in this header.

  parameters:
    KeyPath:
      name: key
      in: path
      required: true
      description: |
        Percent-encoded UTF-8, in which a slash is `%2F`; at most MAX_KEY_LEN bytes when decoded. Browsers and many clients cannot send the
        keys `.` and `..`, because they treat them as relative path segments. Use `/v1/state/batch_put` or `/v1/tx` for these keys.
      schema: {type: string}
    CollectionPath:
      name: collection
      in: path
      required: true
      schema: {$ref: '#/components/schemas/CollectionName'}
    StreamCluster:
      name: Kiss-Cluster
      in: header
      description: |
        The id of the cluster that the starting position came from, as given by the response header `Kiss-Cluster`. If the receiving cluster
        is a different cluster and was not restored from that cluster, it ignores the position and the minimum offset. It sends a `gap` with
        the reason `other_cluster` and starts at its oldest event. With `snapshot=1`, it sends a snapshot instead.
      schema: {type: string}
    MinOffsetHeader:
      name: Kiss-Min-Offset
      in: header
      description: Wait until this node has applied this offset. Writes do not need this, because they always see all earlier writes.
      schema: {$ref: '#/components/schemas/Uint64'}
    MaxStale:
      name: Kiss-Max-Stale
      in: header
      description: |
        If the node is stale, and its `Kiss-Stale` exceeds this many milliseconds, it answers at once with 503 `stale_read` and writes
        nothing. Values below 10000 act as 10000. A node that has not caught up since it started exceeds every value.
      schema: {$ref: '#/components/schemas/Uint64'}
    MinOffset:
      name: min_offset
      in: query
      description: The same as the header `Kiss-Min-Offset`. The greater of the two counts.
      schema: {$ref: '#/components/schemas/Uint64'}
    WaitMs:
      name: wait_ms
      in: query
      description: The longest time to wait for the offset, up to REQUEST_TIMEOUT_SECS.
      schema: {type: integer, format: int, minimum: 0, default: 5000}
    Consistency:
      name: consistency
      in: query
      description: '`local` reads what this node has applied. `linearizable` reflects every write that was acknowledged before the read began.'
      schema: {type: string, enum: [local, linearizable], default: local}
    KeepTTL:
      name: keep_ttl
      in: query
      description: Keep the current expiry, if there is one. Cannot be combined with `ttl_ms`.
      schema: {type: boolean, default: false}
    IfMatch:
      name: If-Match
      in: header
      description: '`"3"` is equivalent to `if_revision=3`, and `*` requires that the item exists. Lists and weak tags are accepted. A mismatch causes a 412.'
      schema: {type: string}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: On a write, `*` is equivalent to `if_revision=0`, and an existing item causes a 412. A read responds with 304 if the `ETag` matches.
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        A unique key for this write, of 1 to 255 bytes, preferably a UUIDv7. If the write is sent again with the same key, to any node, it
        does not run again. The original response is returned with `Idempotency-Replayed`, even if the store refused the write.

        422 means that the key belongs to a different request, that a UUIDv7 or ULID is too old to be remembered (a day at most), or that
        the answer was over 1 MiB and was not kept.
      schema: {type: string, minLength: 1, maxLength: 255}
    StatementTimeout:
      name: Kiss-Statement-Timeout
      in: header
      description: |
        How many milliseconds the SQL of the request may run. On `/v1/sql/begin`, the timeout applies to the whole transaction. SQL that
        exceeds it fails with `SQLITE_INTERRUPT` and has no effect. Unless the request uses a token, the timeout replaces the default limits
        on execution steps, database growth and time.
      schema: {type: integer, format: int, minimum: 1, maximum: 604800000}
    BusyTimeout:
      name: Kiss-Busy-Timeout
      in: header
      description: How many milliseconds the request may wait for the write lock before it fails with `overloaded` and `SQLITE_BUSY`.
      schema: {$ref: '#/components/schemas/Uint64'}
    Step:
      name: Kiss-Step
      in: header
      description: The latest `Kiss-Step` of the transaction. If the cluster lacks that statement, the answer is 409 `drafts_missing`.
      schema: {type: string}
    Drafts:
      name: Kiss-Drafts
      in: header
      description: Lets the node answer before the statement is in the log. It needs `Kiss-Step`. Never send it with a retry.
      schema: {type: string, enum: [allow]}

  headers:
    KissStep:
      description: The position of a transaction that holds the write lock. A refused statement may have one too.
      schema: {type: string}
    KissDrafts:
      description: How many of the last statements, including this one, are not in the log. Keep them for `/v1/sql/redo`.
      schema: {type: integer, format: int, minimum: 1}
    KissOffset:
      description: The offset that this answer reflects.
      required: true
      schema: {$ref: '#/components/schemas/Uint64'}
    ETag:
      description: The revision in quotes. `docidx:` keys have none.
      schema: {type: string, pattern: '^"[0-9]+"$'}
    KissOffsetIfKnown:
      description: The offset that this answer reflects, if it depends on the data.
      schema: {$ref: '#/components/schemas/Uint64'}
    KissNode:
      description: The node that answered.
      required: true
      schema: {type: string}
    KissCluster:
      description: The id of the cluster. It is omitted by a node that has not joined a cluster, or that is waiting for its peers after a restore.
      schema: {type: string}
    KissIgnored:
      description: The parameters and fields that the route does not know, separated by commas. They had no effect.
      schema: {type: string}
    RequestId:
      description: The client's `X-Request-Id` (1 to 128 of A-Z a-z 0-9 - _ . :), or a new one.
      required: true
      schema: {type: string, minLength: 1}
    IdempotencyReplayed:
      description: This write was already sent with the same `Idempotency-Key`. The response and its offset are repeated from the first attempt.
      schema: {type: string, enum: ["true"]}
    RetryAfter:
      description: Seconds to wait before a retry.
      required: true
      schema: {type: integer, format: int, minimum: 1}

  responses:
    OK:
      description: Done.
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema:
            type: object
            required: [ok]
            x-closed: true
            properties:
              ok: {type: boolean, enum: [true]}
    File:
      description: The file, or the requested part of it.
      headers:
        ETag:
          description: A hash of the whole file, which is the same on all nodes.
          schema: {type: string}
        Content-Disposition:
          description: The name of the file, if it has one.
          schema: {type: string}
        Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
      content:
        '*/*':
          schema: {type: string, format: binary}
    Head:
      description: The status and headers of GET, without a body.
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
    StreamHead:
      description: The headers of a stream.
      headers:
        Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
    Stream:
      description: The stream. `Kiss-Offset` is the newest offset at its start.
      headers:
        Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
        Cache-Control:
          required: true
          schema: {type: string, enum: [no-cache]}
        X-Accel-Buffering:
          required: true
          schema: {type: string, enum: ["no"]}
      content:
        text/event-stream:
          schema: {type: string}
    Checks:
      description: One line per check, `[+]name ok`. Warnings follow as `, warning:` and a text.
      content:
        text/plain:
          schema: {type: string, pattern: '^(\[\+\][a-z_]+ ok(, warning: .+)?\n)+$'}
    ChecksFailed:
      description: One line per check. Failed ones are `[-]name failed:` and the reason. A node with `PUBLIC_SQL_SET` gives reasons and warnings only to a request with a credential.
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        text/plain:
          schema: {type: string}
    Spec:
      description: The description, in YAML.
      content:
        text/yaml:
          schema: {type: string}
    BadRequest:
      description: '`invalid_argument`: a value is not acceptable. `dim_mismatch`: the vector does not have the collection''s dimension.'
      headers:
        Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    BadSQL:
      description: |
        `sqlite_error`: SQLite refused the statement, or it exceeds a limit. `invalid_argument`: a value is not acceptable, or a query
        writes. Nothing was written.
      headers:
        Kiss-Step: {$ref: '#/components/headers/KissStep'}
        Kiss-Drafts: {$ref: '#/components/headers/KissDrafts'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        Kiss-Cluster: {$ref: '#/components/headers/KissCluster'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unauthorized:
      description: '`unauthorized`: the API key or token is missing, wrong or expired.'
      headers:
        WWW-Authenticate:
          required: true
          schema: {type: string, enum: [Bearer]}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    FileUnauthorized:
      description: '`unauthorized`: the API key or token is missing, wrong or expired.'
      headers:
        WWW-Authenticate:
          required: true
          schema: {type: string, enum: [Bearer]}
        Kiss-File:
          required: true
          description: Tells this refusal from the 401 of a node that lacks this route.
          schema: {type: string, enum: [refused]}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Forbidden:
      description: '`forbidden`: the token does not give access to the resource or SQL statement that the message names.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotFound:
      description: '`not_found`.'
      headers:
        Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotFoundAtOffset:
      description: '`not_found`: the item did not exist at `Kiss-Offset`. The response has no offset if the path has no key.'
      headers:
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotEnabled:
      description: '`not_enabled`.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    MethodNotAllowed:
      description: '`method_not_allowed`: the path supports other methods.'
      headers:
        Allow:
          required: true
          schema: {type: string}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    BodyTimeout:
      description: '`request_timeout`: the body did not arrive within REQUEST_TIMEOUT_SECS.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Conflict:
      description: '`revision_mismatch`, `already_exists`, `out_of_range`, `wrong_type`, `rows_mismatch`, `documents_mismatch`, `transaction_ended` or `drafts_missing`.'
      headers:
        Kiss-Step: {$ref: '#/components/headers/KissStep'}
        Kiss-Drafts: {$ref: '#/components/headers/KissDrafts'}
        Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotModified:
      description: The revision matches `If-None-Match`.
      headers:
        ETag: {$ref: '#/components/headers/ETag'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffset'}
    PreconditionFailed:
      description: '`revision_mismatch`: `If-Match` or `If-None-Match` does not hold. Nothing was written.'
      headers:
        Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    TooLarge:
      description: '`payload_too_large`: one value is over MAX_JSON_BYTES, or the whole body over MAX_BODY_BYTES.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    UnsupportedMediaType:
      description: '`unsupported_media_type`: the `Content-Type` is not JSON, or the encoding is not supported.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unprocessable:
      description: |
        `unprocessable`: valid JSON of the wrong shape, nested over 128 levels, or with a name twice in one object.
        `idempotency_mismatch`: the key belongs to a different request. `idempotency_expired`: the key may have been forgotten, so the
        write may already have taken effect. This request has written nothing.
      headers:
        Idempotency-Replayed: {$ref: '#/components/headers/IdempotencyReplayed'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    RateLimited:
      description: '`rate_limited`: the token has exceeded its limit on requests, bytes, open streams or processing time. Nothing was written.'
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Internal:
      description: '`internal`: the node failed. Its log has the details.'
      headers:
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unavailable:
      description: '`no_leader`, `stale_read`, `overloaded` or `unavailable`: nothing was written.'
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unknown:
      description: '`timeout`: the outcome is unknown.'
      headers:
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    InsufficientStorage:
      description: '`insufficient_storage`: the cluster has no space left. Nothing was written.'
      headers:
        Kiss-Offset: {$ref: '#/components/headers/KissOffsetIfKnown'}
        Kiss-Node: {$ref: '#/components/headers/KissNode'}
        X-Request-Id: {$ref: '#/components/headers/RequestId'}
        Kiss-Ignored: {$ref: '#/components/headers/KissIgnored'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}

  schemas:
    Uint64:
      type: integer
      format: int64
      x-go-type: uint64
      minimum: 0
    ErrorCode:
      type: string
      enum:
        - internal
        - invalid_argument
        - dim_mismatch
        - sqlite_error
        - unauthorized
        - forbidden
        - not_found
        - not_enabled
        - method_not_allowed
        - request_timeout
        - revision_mismatch
        - already_exists
        - payload_too_large
        - unsupported_media_type
        - unprocessable
        - idempotency_mismatch
        - idempotency_expired
        - no_leader
        - stale_read
        - overloaded
        - timeout
        - insufficient_storage
        - transaction_ended
        - rows_mismatch
        - out_of_range
        - wrong_type
        - rate_limited
        - documents_mismatch
        - drafts_missing
        - unavailable
    Error:
      type: object
      required: [error, message]
      x-closed: true
      properties:
        error: {$ref: '#/components/schemas/ErrorCode'}
        message: {type: string, minLength: 1}
        sqlite_code: {type: string, description: 'The extended result code of a refused statement, such as `SQLITE_CONSTRAINT_UNIQUE`.'}
        code: {type: string, description: The value of `error` in upper case. Only the libSQL routes send it.}
        request_id: {type: string}
        retryable: {type: boolean, description: A retry may succeed.}
        leader: {type: string, description: 'URL of the leader, if the node knows it and could not answer in time itself. Visitors do not get it.'}
        offset: {$ref: '#/components/schemas/Uint64'}
        operation: {type: integer, format: int, minimum: 0, description: Index of the operation that failed.}
    HranaBaton:
      type: string
      nullable: true
      description: The state of a stream, to be sent with its next request to any node. Null begins a new stream in a request, and means that the stream is closed in a response.
    HranaValue:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: ['null', integer, float, text, blob]}
        value: {description: 'A number for a float, and a string for an integer or a text.'}
        base64: {type: string}
    HranaStatement:
      type: object
      properties:
        sql: {type: string, description: One statement.}
        sql_id: {type: integer, format: int, description: 'The id of a text that was saved with `store_sql`, as an alternative to `sql`.'}
        args: {type: array, items: {$ref: '#/components/schemas/HranaValue'}}
        named_args:
          type: array
          items:
            type: object
            required: [name, value]
            properties:
              name: {type: string}
              value: {$ref: '#/components/schemas/HranaValue'}
        want_rows: {type: boolean, description: The default is true.}
    HranaBatch:
      type: object
      required: [steps]
      properties:
        steps:
          type: array
          items:
            type: object
            required: [stmt]
            properties:
              stmt: {$ref: '#/components/schemas/HranaStatement'}
              condition:
                type: object
                additionalProperties: true
                nullable: true
                description: '`type` is `ok` or `error` with `step`, `not` with `cond`, `and` or `or` with `conds`, or `is_autocommit`.'
    HranaPipeline:
      type: object
      required: [requests]
      example: {requests: [{type: execute, stmt: {sql: SELECT 1}}, {type: close}]}
      properties:
        baton: {$ref: '#/components/schemas/HranaBaton'}
        requests:
          type: array
          items:
            type: object
            required: [type]
            properties:
              type: {type: string, enum: [execute, batch, sequence, describe, store_sql, close_sql, get_autocommit, close]}
              stmt: {$ref: '#/components/schemas/HranaStatement'}
              batch: {$ref: '#/components/schemas/HranaBatch'}
              sql: {type: string}
              sql_id: {type: integer, format: int}
    HranaResults:
      type: object
      required: [baton, base_url, results]
      x-closed: true
      properties:
        baton: {$ref: '#/components/schemas/HranaBaton'}
        base_url: {type: string, nullable: true, description: Always null.}
        results:
          type: array
          items:
            type: object
            required: [type]
            x-closed: true
            properties:
              type: {type: string, enum: [ok, error]}
              response: {type: object, additionalProperties: true, description: 'Has the same `type` as the request, and `result` or `is_autocommit` if the request returns a value.'}
              error:
                type: object
                required: [message, code]
                x-closed: true
                properties:
                  message: {type: string}
                  code: {type: string, description: 'The primary result code of SQLite, `TRANSACTION_CLOSED`, or an `ErrorCode` in upper case.'}
                  extended_code: {type: string, description: The extended result code of SQLite.}
    SQLStatement:
      type: object
      required: [sql]
      properties:
        sql: {type: string, description: 'One statement, or `CALL name` for a statement of the token or of its set (see the security scheme `bearer`).'}
        params: {$ref: '#/components/schemas/SQLParams'}
    SQLParams:
      description: |
        An array of values by position, or an object of values by name for `:a`, `@a` and `$a`. `true` and `false` become 1 and 0. A whole
        number that fits in 64 bits is an integer, any other number a real. `{"blob": "AQID"}` is a blob in base64. Named values that the
        SQL does not use are ignored.

        In the object of a `CALL`, a value can also be an array of any JSON values. It is bound as JSON text without white space, for
        `json_each`. With other SQL, an array gets 400.
      nullable: true
      x-oneOf:
        - {type: array, items: {$ref: '#/components/schemas/SQLParam'}}
        - {type: object, nullable: true, additionalProperties: {$ref: '#/components/schemas/SQLParam'}}
    SQLParam:
      nullable: true
      description: Null, a boolean, a number, a string, an `SQLBlob`, or in a `CALL` an array.
      x-oneOf:
        - {type: boolean}
        - {type: number}
        - {type: string}
        - {type: array, items: {}}
        - {$ref: '#/components/schemas/SQLBlob'}
    SQLBlob:
      type: object
      required: [blob]
      x-closed: true
      properties:
        blob: {type: string}
    SQLShape:
      type: object
      properties:
        rows:
          type: string
          nullable: true
          enum: [objects, arrays, null]
          description: '`arrays` keeps columns with the same name, adds their types, and returns blobs as `{"blob": "AQID"}`.'
        big_integers:
          type: string
          nullable: true
          enum: [numbers, strings, null]
          description: The format of integers beyond 2^53, which many JSON parsers round.
        infinity:
          type: string
          nullable: true
          enum: ['null', numbers, null]
          description: With `numbers`, infinity is `9e999` or `-9e999`, which many JSON parsers refuse.
    SQLExpectRows:
      type: object
      properties:
        expect_rows:
          type: integer
          format: int64
          x-go-type: uint64
          minimum: 0
          nullable: true
          description: Unless the statement changes this many rows, the request fails with 409 `rows_mismatch` and writes nothing.
    SQLWrite:
      allOf:
        - $ref: '#/components/schemas/SQLStatement'
        - $ref: '#/components/schemas/SQLExpectRows'
    SQLBegin:
      type: object
      properties:
        mode:
          type: string
          nullable: true
          enum: [immediate, deferred, read, null]
          description: |
            `immediate`, the default, waits for the write lock at once. `deferred` waits for the lock at its first write, which fails with
            `SQLITE_BUSY_SNAPSHOT` if the database has changed since the transaction's first query. `read` never writes.
        timeout_ms: {type: integer, format: int, minimum: 1, maximum: 60000, nullable: true, description: 'How many milliseconds the transaction may be idle. The default is 5,000.'}
    SQLTransaction:
      type: object
      required: [transaction]
      properties:
        transaction: {type: string, description: The id of the transaction.}
    SQLWithin:
      type: object
      properties:
        transaction: {type: string, nullable: true, description: The id from `/v1/sql/begin`.}
    SQLQuery:
      allOf:
        - $ref: '#/components/schemas/SQLWithin'
        - $ref: '#/components/schemas/SQLStatement'
        - $ref: '#/components/schemas/SQLShape'
    SQLLive:
      description: Either `sql`, or `statements`.
      allOf:
        - $ref: '#/components/schemas/SQLShape'
        - type: object
          properties:
            sql: {type: string}
            params: {$ref: '#/components/schemas/SQLParams'}
            statements:
              type: array
              minItems: 1
              maxItems: 16
              items: {$ref: '#/components/schemas/SQLStatement'}
    SQLExec:
      description: Either `sql`, or `statements`.
      allOf:
        - $ref: '#/components/schemas/SQLWithin'
        - $ref: '#/components/schemas/SQLExpectRows'
        - $ref: '#/components/schemas/SQLShape'
        - type: object
          properties:
            sql: {type: string, description: 'One statement, a script, or `CALL name` for a statement of the token or of its set.'}
            params: {$ref: '#/components/schemas/SQLParams'}
            script: {type: boolean, nullable: true, description: '`sql` contains many statements. They take `params` by name.'}
            statements:
              type: array
              minItems: 1
              maxItems: 1024
              items: {$ref: '#/components/schemas/SQLWrite'}
    SQLRow:
      type: object
      description: |
        The values by column. By default infinity is null, and a blob is base64 without padding. If several columns have the same name, only the last
        is included.
      additionalProperties:
        nullable: true
        x-oneOf:
          - {type: number}
          - {type: string}
    SQLValues:
      type: array
      description: 'The values in the order of the columns, with `"rows": "arrays"`.'
      items:
        nullable: true
        x-oneOf:
          - {type: number}
          - {type: string}
          - {$ref: '#/components/schemas/SQLBlob'}
    SQLFound:
      type: array
      items:
        description: An `SQLRow`, which is an object, or with `"rows":"arrays"` an array of `SQLValues`.
        x-oneOf:
          - $ref: '#/components/schemas/SQLRow'
          - $ref: '#/components/schemas/SQLValues'
    SQLColumns:
      type: array
      description: The names of all columns, in order.
      items: {type: string}
    SQLTypes:
      type: array
      description: 'With `"rows": "arrays"`: the declared type of each column, or null for an expression.'
      items: {type: string, nullable: true}
    SQLRows:
      type: object
      required: [rows, columns]
      x-closed: true
      properties:
        rows: {$ref: '#/components/schemas/SQLFound'}
        columns: {$ref: '#/components/schemas/SQLColumns'}
        types: {$ref: '#/components/schemas/SQLTypes'}
    SQLRowID:
      description: The rowid of the last row that this request inserted, or 0. It is a string only if `big_integers` asks for that.
      anyOf:
        - {type: integer, format: int64, x-go-type: int}
        - {type: string}
    SQLExecuted:
      type: object
      required: [rows_affected, last_insert_id]
      x-closed: true
      properties:
        rows_affected: {type: integer, format: int64, x-go-type: int, minimum: 0, description: 'Rows inserted, changed or deleted. 0 for changes of the schema.'}
        last_insert_id: {$ref: '#/components/schemas/SQLRowID'}
        rows: {$ref: '#/components/schemas/SQLFound'}
        columns: {$ref: '#/components/schemas/SQLColumns'}
        types: {$ref: '#/components/schemas/SQLTypes'}
    SQLScripted:
      type: object
      required: [statements, rows_affected, last_insert_id, results]
      x-closed: true
      properties:
        statements: {type: integer, format: int, minimum: 1, description: The number of statements in the script.}
        rows_affected: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The total of all statements.}
        last_insert_id: {$ref: '#/components/schemas/SQLRowID'}
        results:
          type: array
          maxItems: 1024
          description: The results of the first statements.
          items: {$ref: '#/components/schemas/SQLExecuted'}
    SQLDone:
      type: object
      description: An `SQLExecuted` for one statement, an `SQLScripted` for a script, and only `results` for `statements`.
      properties:
        rows_affected: {type: integer, format: int64, x-go-type: int, minimum: 0}
        last_insert_id: {$ref: '#/components/schemas/SQLRowID'}
        rows: {$ref: '#/components/schemas/SQLFound'}
        columns: {$ref: '#/components/schemas/SQLColumns'}
        types: {$ref: '#/components/schemas/SQLTypes'}
        statements: {type: integer, format: int, minimum: 1}
        results: {type: array, items: {$ref: '#/components/schemas/SQLExecuted'}}
      x-oneOf:
        - $ref: '#/components/schemas/SQLExecuted'
        - $ref: '#/components/schemas/SQLScripted'
        - type: object
          required: [results]
          x-closed: true
          properties:
            results:
              type: array
              minItems: 1
              items: {$ref: '#/components/schemas/SQLExecuted'}
    Item:
      type: object
      required: [key, value, revision, expires_at_ms]
      x-closed: true
      properties:
        key: {type: string}
        value: {nullable: true, description: 'Any JSON, as it was sent.'}
        revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: 'The expiry time in Unix milliseconds, or null if the item never expires.'}
    Put:
      type: object
      required: [value]
      properties:
        value: {nullable: true, description: 'Any JSON value of at most MAX_JSON_BYTES in compact form, nested at most 128 levels deep.'}
        ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: Delete the item after this many milliseconds.}
        keep_ttl: {type: boolean, nullable: true, description: 'Keep the current expiry, if there is one. Cannot be combined with `ttl_ms`.'}
        if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: Write only if this is the current revision. 0 requires that the item does not exist.}
    Add:
      type: object
      properties:
        by: {type: integer, format: int64, nullable: true, description: The default is 1.}
        min: {type: integer, format: int64, nullable: true, description: The lowest sum that is accepted.}
        max: {type: integer, format: int64, nullable: true, description: The highest sum that is accepted.}
        ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: Applies only if the key is created. An existing key keeps its expiry.}
    Touch:
      type: object
      required: [ttl_ms]
      properties:
        ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
        if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
    PutResult:
      type: object
      required: [key, revision, expires_at_ms]
      x-closed: true
      properties:
        key: {type: string}
        revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
    BatchGet:
      type: object
      required: [keys]
      properties:
        keys:
          type: array
          minItems: 1
          description: At most MAX_STATE_BATCH.
          items: {type: string, minLength: 1}
    BatchGetResult:
      type: object
      required: [results]
      x-closed: true
      properties:
        results:
          type: array
          items:
            type: object
            additionalProperties: true
            nullable: true
            description: An `Item`, or null if the key does not exist.
            x-go-type: Item
            x-oneOf: [{$ref: '#/components/schemas/Item'}]
    BatchPut:
      type: object
      required: [operations]
      properties:
        atomic: {type: boolean, nullable: true}
        operations:
          type: array
          minItems: 1
          description: At most MAX_STATE_BATCH.
          items:
            type: object
            required: [key, value]
            properties:
              key: {type: string, minLength: 1}
              value: {nullable: true}
              keep_ttl: {type: boolean, nullable: true}
              ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
    BatchPutResult:
      type: object
      required: [results]
      x-closed: true
      properties:
        results:
          type: array
          items:
            type: object
            required: [status, key]
            x-closed: true
            description: A written key has `revision` and `expires_at_ms`, and a refused key has `error`.
            properties:
              status: {type: string, enum: [ok, error]}
              key: {type: string}
              revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
              expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              error: {$ref: '#/components/schemas/ErrorPair'}
            x-oneOf:
              - {properties: {status: {enum: [ok]}}, required: [revision, expires_at_ms], maxProperties: 4}
              - {properties: {status: {enum: [error]}}, required: [error], maxProperties: 3}
    Deleted:
      type: object
      required: [deleted]
      x-closed: true
      properties:
        deleted: {type: boolean}
    CollectionName:
      type: string
      pattern: '^[A-Za-z0-9_-][A-Za-z0-9_.-]*$'
      description: At most MAX_COLLECTION_LEN bytes.
    Dim: {type: integer, format: int, minimum: 1}
    Metric: {type: string, enum: [cosine, dot, euclidean]}
    Document:
      type: object
      required: [id, revision]
      x-closed: true
      properties:
        id: {type: string}
        revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
        doc: {nullable: true, description: 'Any JSON, as it was sent. Missing only after a write whose result the token may not read.'}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 1, description: The expiry time in Unix milliseconds. Missing if the document does not expire.}
    Find:
      type: object
      properties:
        filter: {type: object, additionalProperties: true, description: Which documents to find., nullable: true}
        filters: {type: object, additionalProperties: true, description: The same as filter., nullable: true}
        limit: {type: integer, format: int, minimum: 1, nullable: true, description: Values over MAX_DOC_FIND count as MAX_DOC_FIND. The default is 20.}
        sort:
          description: |
            The fields to sort by, such as `["city", "-age"]`; a minus reverses the order. `$id` is the id. Documents without the field come
            last, and ties are ordered by id. Values are ordered null, false, true, numbers, strings; arrays and objects follow. `-$score`
            sorts by relevance to the filter's `$text`, best first, and cannot be combined with other fields.
          nullable: true
          oneOf:
            - type: string
            - {type: array, minItems: 1, maxItems: 8, items: {type: string}}
        after: {type: string, nullable: true, description: 'The `next` of the previous page. Without `sort`, any id is accepted.'}
        fields:
          type: array
          nullable: true
          minItems: 1
          maxItems: 64
          items: {type: string}
          description: Return only these fields of the documents, such as `home.city`.
        count: {type: boolean, nullable: true, description: Also return how many documents match.}
    Language:
      type: string
      nullable: true
      description: Also match other forms of the words, and omit the stop words of this language. `none` does neither.
      enum: [arabic, danish, dutch, english, finnish, french, german, hungarian, irish, italian, norwegian, portuguese, romanian, russian, spanish, swedish, tamil, turkish, none, null]
    FieldWeights:
      type: object
      nullable: true
      minProperties: 1
      maxProperties: 64
      additionalProperties: {type: number, format: double, minimum: 0, exclusiveMinimum: true}
      description: 'The fields to search, with their weights, such as `{"title": 3, "body": 1}`. Paths pass through arrays. By default all strings.'
    WordsToMatch:
      type: string
      nullable: true
      description: Whether any word of the text must match (the default) or all words. Another form of a word counts as a match.
      enum: [any, all, null]
    TextSyntax:
      type: string
      nullable: true
      description: With `plain`, quotes, minus signs and stars in the text are ordinary punctuation.
      enum: [plain, null]
    DocSearch:
      type: object
      properties:
        text:
          type: string
          nullable: true
          description: |
            Any word may match, and rare words count more. `"a phrase"` must occur, `-word` must not occur, and `wor*` matches a prefix. A
            word that occurs in no document matches similar words: one typo is allowed in words of five or more letters, and two typos in
            words of nine or more. If the text has no words, all documents match, ordered by id.
        language: {$ref: '#/components/schemas/Language'}
        in: {$ref: '#/components/schemas/FieldWeights'}
        prefix: {type: boolean, nullable: true, description: Treat the last word of the text as a prefix. It may also have one typo if it has five or more letters and no known word begins with it.}
        match: {$ref: '#/components/schemas/WordsToMatch'}
        syntax: {$ref: '#/components/schemas/TextSyntax'}
        filter: {type: object, additionalProperties: true, description: Only documents that match., nullable: true}
        filters: {type: object, additionalProperties: true, description: The same as filter., nullable: true}
        sort:
          description: As in a find, but `-$score` may be combined with other fields. By default the best matches come first.
          nullable: true
          oneOf:
            - type: string
            - {type: array, minItems: 1, maxItems: 8, items: {type: string}}
        fields: {type: array, nullable: true, minItems: 1, maxItems: 64, items: {type: string}, description: Return only these fields of the documents.}
        limit: {type: integer, format: int, minimum: 1, nullable: true, description: Values over MAX_DOC_FIND count as MAX_DOC_FIND. The default is 20.}
        offset: {type: integer, format: int, minimum: 0, maximum: 10000, nullable: true, description: How many hits to skip. The default is 0.}
        facets: {type: array, nullable: true, maxItems: 64, items: {type: string}, description: Count the values of these fields among all matches. Paths pass through arrays.}
        highlight: {type: boolean, nullable: true, description: Also return where the words occur in each hit.}
    DocHits:
      type: object
      required: [hits, count]
      properties:
        hits:
          type: array
          items:
            type: object
            required: [id, score, doc, revision]
            properties:
              id: {type: string}
              score: {type: number, format: double}
              doc: {description: The document., nullable: true}
              revision: {type: integer, format: int64}
              expires_at_ms: {type: integer, format: int64}
              highlights:
                type: object
                description: |
                  Maps the path of each matching string, such as `title` or `tags.0`, to the ranges `[from, to]` of its matches in code
                  points; `to` is exclusive.
                additionalProperties: {type: array, items: {type: array, minItems: 2, maxItems: 2, items: {type: integer, format: int}}}
        count: {type: integer, format: int64, x-go-type: int, description: How many documents match.}
        facets:
          type: object
          description: For each field, its 100 most frequent values. The elements of an array count instead of the array.
          additionalProperties:
            type: array
            items:
              type: object
              required: [value, count]
              properties:
                value: {description: Any JSON value., nullable: true}
                count: {type: integer, format: int64, x-go-type: int}
    Question:
      type: object
      required: [text]
      properties:
        text: {type: string, minLength: 1, description: The question of at most 4 KiB. It is sent to the provider. It has no operators.}
        language: {$ref: '#/components/schemas/Language'}
        text_weight:
          type: number
          format: double
          minimum: 0
          maximum: 1
          nullable: true
          description: |
            The share w of the words, 0.5 by default. The score adds up to 2w for the words, and up to 2(1 - w) for the meaning. With 0, the
            passages are ranked by meaning alone. It is ignored if `semantic` is false.
        filter: {type: object, additionalProperties: true, nullable: true, description: Only documents that match. It may use `$id` and the setting's `filter_fields`.}
        filters: {type: object, additionalProperties: true, description: The same as filter., nullable: true}
        limit: {type: integer, format: int, minimum: 1, maximum: 100, nullable: true, description: The default is 5.}
        per_document: {type: integer, format: int, minimum: 1, maximum: 100000, nullable: true, description: The maximum number of hits from one document. The default is 1.}
        fields: {type: array, nullable: true, minItems: 1, maxItems: 64, items: {type: string}, description: Return these fields of the documents in `doc`.}
    Answer:
      type: object
      required: [hits, semantic]
      properties:
        hits:
          type: array
          items:
            type: object
            required: [id, field, passage, score, revision]
            properties:
              id: {type: string, description: The id of the document.}
              field: {type: string, description: The path of the field that has the passage.}
              passage: {type: string}
              score: {type: number, format: double, description: The weighted sum of the scaled scores for meaning and for words. It compares only the hits of one answer.}
              similarity: {type: number, format: double, description: The cosine between the passage and the question. Absent if `semantic` is false.}
              doc: {type: object, additionalProperties: true, description: Absent without `fields`.}
              revision: {type: integer, format: int64}
        semantic: {type: boolean, description: False if the passages were ranked by words alone.}
    EmbedSetting:
      type: object
      required: [model, fields]
      properties:
        model: {type: string, minLength: 1, maxLength: 256, description: The provider's name for the model.}
        fields:
          type: array
          minItems: 1
          maxItems: 32
          items: {type: string}
          description: The paths of the texts. The strings of an array are joined by blank lines, and other values are skipped.
        filter_fields:
          type: array
          nullable: true
          maxItems: 32
          items: {type: string}
          description: The paths that filters and rules may use. A document is set aside if they have more than 1 KiB as a JSON object.
        title_field: {type: string, maxLength: 256, nullable: true, description: 'The path of a text whose first 200 bytes precede each passage, for the model and for the words.'}
        dimensions: {type: integer, format: int, minimum: 1, nullable: true, description: Asks a model that supports it for vectors of this dimension.}
        passage_bytes: {type: integer, format: int, minimum: 16, maximum: 65536, nullable: true, description: 'The maximum length of a passage. The default is 1,000.'}
        max_passages: {type: integer, format: int, minimum: 1, maximum: 100000, nullable: true, description: 'A document with more passages is set aside. The default is 2,000.'}
        passage_prefix: {type: string, nullable: true, description: Up to 1 KiB that the provider gets before each passage.}
        question_prefix: {type: string, nullable: true, description: Up to 1 KiB that the provider gets before each question.}
    EmbedProgress:
      allOf:
        - $ref: '#/components/schemas/EmbedSetting'
        - type: object
          required: [passages, queued, failed]
          properties:
            passages: {type: integer, format: int64, x-go-type: int, description: The number of passages that have a vector.}
            queued: {type: integer, format: int64, x-go-type: int, description: About how many documents wait to be embedded.}
            failed: {type: integer, format: int64, x-go-type: int, description: The number of passages and whole documents that are set aside.}
            failures:
              type: array
              description: Up to ten of the documents that `failed` concerns.
              items:
                type: object
                required: [id, error]
                properties:
                  id: {type: string}
                  error: {type: string}
            error: {type: string, description: 'Why the queue does not advance, why a switch is held, why the last question had no vector, why something was set aside, or that no document has the fields. Absent if all is well.'}
            held: {type: boolean, description: 'True in `next` if the setting has all changes, but does not replace the active setting, because it would lose most of the answers.'}
    EmbedStatus:
      allOf:
        - $ref: '#/components/schemas/EmbedProgress'
        - type: object
          required: [ready]
          properties:
            next: {$ref: '#/components/schemas/EmbedProgress'}
            ready: {type: boolean, description: 'True if no switch is pending, and all changes are embedded or set aside.'}
    DocUpdate:
      type: object
      description: |
        `filter` and at least one of `set`, `unset` and `add` are required. In `filter` and `set`, `{"$now": MS}` stands for the cluster's
        current time in Unix milliseconds plus MS. In `set`, `{"$literal": VALUE}` stores VALUE without interpreting it.
      properties:
        filter: {type: object, additionalProperties: true, minProperties: 1, nullable: true, description: An empty object in `$and` or `$or` is refused.}
        filters: {type: object, additionalProperties: true, minProperties: 1, nullable: true, description: The same as filter.}
        sort: {type: array, items: {type: string}, nullable: true, description: 'As in a find, but without `$score`.'}
        limit: {type: integer, format: int, minimum: 1, maximum: 1000, nullable: true, description: The default is 1.}
        set: {type: object, additionalProperties: true, nullable: true, description: 'The values to set, keyed by dotted path.'}
        unset: {type: array, items: {type: string}, nullable: true, description: Dotted paths to remove.}
        add: {type: object, additionalProperties: {type: number}, nullable: true, description: 'The numbers to add, keyed by dotted path. A missing field counts as 0.'}
        upsert: {type: boolean, nullable: true, description: 'Create the document if it does not exist. The filter must be `{"$id": ID}`.'}
        expect_documents:
          type: integer
          format: int64
          x-go-type: int
          minimum: 0
          nullable: true
          description: Unless the update changes this many documents, the request fails with 409 `documents_mismatch` and writes nothing.
    DeleteMatching:
      type: object
      minProperties: 1
      properties:
        filter: {type: object, additionalProperties: true, minProperties: 1, nullable: true, description: 'What to delete. It is required, and an empty object in `$and` or `$or` is refused.'}
        filters: {type: object, additionalProperties: true, minProperties: 1, nullable: true, description: The same as filter.}
    MatchingDeleted:
      type: object
      required: [deleted]
      x-closed: true
      properties:
        deleted: {type: integer, format: int64, x-go-type: int, minimum: 0}
        more: {type: boolean, enum: [true], description: There are more documents that match.}
    DocCollections:
      type: object
      required: [collections]
      x-closed: true
      properties:
        collections:
          type: array
          items:
            type: object
            required: [collection, count]
            x-closed: true
            properties:
              collection: {$ref: '#/components/schemas/CollectionName'}
              count: {type: integer, format: int64, x-go-type: int, minimum: 1}
    Documents:
      type: object
      required: [documents]
      x-closed: true
      properties:
        documents:
          type: array
          items: {$ref: '#/components/schemas/Document'}
        count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: 'How many documents match, on all pages; only if it was asked for.'}
        next: {type: string, description: 'There are more documents. Pass this as `after`, with the same `sort`.'}
    CreateCollection:
      type: object
      required: [dim, metric]
      properties:
        dim: {type: integer, format: int, minimum: 1, description: The number of values in a vector; at most MAX_VECTOR_DIM.}
        metric: {$ref: '#/components/schemas/Metric'}
    CollectionCreated:
      type: object
      required: [collection, dim, metric]
      x-closed: true
      properties:
        collection: {$ref: '#/components/schemas/CollectionName'}
        dim: {$ref: '#/components/schemas/Dim'}
        metric: {$ref: '#/components/schemas/Metric'}
    Collections:
      type: object
      required: [collections]
      x-closed: true
      properties:
        collections:
          type: array
          items:
            type: object
            required: [collection, dim, metric, live_count, total_records, upsert_count, file_len, applied_offset, created_at_ms, updated_at_ms, segments, deleted_count, unindexed, scanned, memory]
            x-closed: true
            properties:
              collection: {$ref: '#/components/schemas/CollectionName'}
              dim: {$ref: '#/components/schemas/Dim'}
              metric: {$ref: '#/components/schemas/Metric'}
              live_count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The number of points.}
              total_records: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Records in the file.}
              upsert_count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Points written since the collection was created.}
              file_len: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Size of the file in bytes.}
              applied_offset: {type: integer, format: int64, x-go-type: int, minimum: 1, description: Offset of the newest event.}
              created_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
              updated_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
              segments: {type: integer, format: int, minimum: 0, description: 'The number of graph indexes, plus one for the points that are not in any graph.'}
              deleted_count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Points replaced or deleted since the last vacuum.}
              unindexed: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The number of points that are waiting to be added to a graph index on this node. It falls to 0 by itself.}
              scanned: {type: integer, format: int64, x-go-type: int, minimum: 0, description: 'Points for which no graph is planned, so that searches compare them one by one.'}
              scanned_reason: {type: string, description: A human-readable reason why these points have no graph. Absent if `scanned` is 0.}
              memory: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The approximate memory in bytes that the collection uses on this node.}
    Collection:
      type: object
      required: [collection, dim, metric, count, created_at_ms, updated_at_ms, segments, deleted, unindexed, scanned, memory]
      x-closed: true
      properties:
        collection: {$ref: '#/components/schemas/CollectionName'}
        dim: {$ref: '#/components/schemas/Dim'}
        metric: {$ref: '#/components/schemas/Metric'}
        count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The number of points.}
        created_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
        updated_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
        segments: {type: integer, format: int, minimum: 0, description: 'The number of graph indexes, plus one for the points that are not in any graph.'}
        deleted: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Points replaced or deleted since the last vacuum.}
        unindexed: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The number of points that are waiting to be added to a graph index on this node. It falls to 0 by itself.}
        scanned: {type: integer, format: int64, x-go-type: int, minimum: 0, description: 'Points for which no graph is planned, so that searches compare them one by one.'}
        scanned_reason: {type: string, description: A human-readable reason why these points have no graph. Absent if `scanned` is 0.}
        memory: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The approximate memory in bytes that the collection uses on this node.}
    Vector:
      type: array
      description: As many numbers as the collection has dimensions, each within the range of a 32-bit float.
      items: {type: number}
    VectorB64:
      type: string
      nullable: true
      description: 'An alternative to `vector`: little-endian 32-bit floats in base64.'
    Meta: {nullable: true, description: 'Any JSON value of at most MAX_JSON_BYTES in compact form, nested at most 128 levels deep.'}
    Point:
      type: object
      required: [id]
      properties:
        id: {type: string, minLength: 1, description: At most MAX_ID_LEN bytes.}
        vector: {nullable: true, allOf: [{$ref: '#/components/schemas/Vector'}]}
        vector_b64: {$ref: '#/components/schemas/VectorB64'}
        meta: {$ref: '#/components/schemas/Meta'}
        ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: Delete the point after this time.}
    PointUpdate:
      type: object
      required: [id]
      properties:
        id: {type: string, minLength: 1}
        vector: {nullable: true, allOf: [{$ref: '#/components/schemas/Vector'}]}
        vector_b64: {$ref: '#/components/schemas/VectorB64'}
        meta:
          description: Replaces the metadata with any `Meta`. Null erases it.
          # Given a reference to Meta, generated clients would send null if the member is not set.
          allOf: [{additionalProperties: true}]
          x-go-type: Meta
        meta_patch: {nullable: true, description: 'An alternative to `meta`: a JSON merge patch (RFC 7396) for the metadata. The result may have at most MAX_JSON_BYTES.'}
    PointID:
      type: object
      required: [id]
      properties:
        id: {type: string, minLength: 1}
    PointBatch:
      type: object
      required: [items]
      properties:
        items:
          type: array
          minItems: 1
          description: At most MAX_VECTOR_BATCH.
          items: {$ref: '#/components/schemas/Point'}
    IDBatch:
      type: object
      required: [ids]
      properties:
        ids:
          type: array
          minItems: 1
          description: At most MAX_VECTOR_BATCH.
          items: {type: string, minLength: 1}
    PointBatchResult:
      type: object
      required: [results]
      x-closed: true
      properties:
        results:
          type: array
          items: {$ref: '#/components/schemas/PointStatus'}
    PointStatus:
      type: object
      required: [status, id]
      x-closed: true
      properties:
        status: {type: string, enum: [upserted, deleted, error]}
        id: {type: string}
        error: {$ref: '#/components/schemas/ErrorPair'}
      x-oneOf:
        - {properties: {status: {enum: [upserted, deleted]}}, maxProperties: 2}
        - {properties: {status: {enum: [error]}}, required: [error]}
    StoredPoint:
      type: object
      required: [id, vector, meta]
      x-closed: true
      properties:
        id: {type: string}
        vector: {$ref: '#/components/schemas/Vector'}
        meta: {$ref: '#/components/schemas/Meta'}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 1, description: Missing if the point does not expire.}
    PointFind:
      type: object
      properties:
        filter: {type: object, additionalProperties: true, nullable: true, description: Only points whose metadata match.}
        filters: {type: object, additionalProperties: true, nullable: true, description: The same as filter.}
        limit: {type: integer, format: int, minimum: 1, nullable: true, description: Values over MAX_DOC_FIND count as MAX_DOC_FIND. The default is 20.}
        after: {type: string, nullable: true, description: 'The `next` of the previous page, or any id.'}
        count: {type: boolean, nullable: true, description: Also return how many points match.}
        include_vector: {type: boolean, nullable: true}
    PointPage:
      type: object
      required: [points]
      x-closed: true
      properties:
        points:
          type: array
          items:
            type: object
            required: [id, meta]
            x-closed: true
            properties:
              id: {type: string}
              vector: {type: array, items: {type: number}, description: The vector as it was written. Present only with `include_vector`.}
              meta: {$ref: '#/components/schemas/Meta'}
              expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 1, description: Missing if the point does not expire.}
        next: {type: string, description: Missing on the last page.}
        count: {type: integer, format: int64, x-go-type: int, minimum: 0, description: The number of matches on all pages; only with `count`.}
    Search:
      type: object
      required: [k]
      properties:
        vector: {nullable: true, allOf: [{$ref: '#/components/schemas/Vector'}]}
        vector_b64: {$ref: '#/components/schemas/VectorB64'}
        k: {type: integer, format: int, minimum: 1, description: The number of hits; at most MAX_K.}
        filters: {type: object, additionalProperties: true, nullable: true, description: Only points whose metadata match. At most MAX_JSON_BYTES when compact.}
        filter: {type: object, additionalProperties: true, nullable: true, description: "The same as filters, except that `{}` also selects points without metadata."}
        text:
          type: string
          nullable: true
          description: |
            Also search the metadata for this text, as a search of documents does, and combine both rankings. Points that are high in both come
            first. The score is then the sum of 1 / (60 + rank) over the rankings. A text without a word has no effect.
        language: {$ref: '#/components/schemas/Language'}
        in: {$ref: '#/components/schemas/FieldWeights'}
        prefix: {type: boolean, nullable: true, description: Treat the last word of the text as a prefix. It may also have one typo if it has five or more letters and no known word begins with it.}
        match: {$ref: '#/components/schemas/WordsToMatch'}
        syntax: {$ref: '#/components/schemas/TextSyntax'}
        text_weight:
          type: number
          format: double
          minimum: 0
          maximum: 1
          nullable: true
          description: |
            The share w of the text ranking, 0.5 by default. The score is 2w / (60 + text rank) + 2(1 - w) / (60 + vector rank). With 1,
            points that do not match the text score 0 and come last, nearest first. It has no effect without `text`.
        min_score: {type: number, nullable: true, description: 'Leave out hits with a lower score. With `text`, this applies only to the ranking by vector.'}
        include_meta: {type: boolean, nullable: true}
        include_vector: {type: boolean, nullable: true}
        exact: {type: boolean, nullable: true, description: Compare with every point.}
        ef: {type: integer, format: int, minimum: 1, maximum: 65536, nullable: true, description: The number of candidates to examine. More candidates find more of the nearest points and take longer.}
        group_by: {type: string, minLength: 1, nullable: true, description: Dotted path into the metadata. Points with the same value are a group. All points that lack the field are one group.}
        group_limit: {type: integer, format: int, minimum: 1, nullable: true, description: The maximum number of hits in a group. The default is 1.}
        options:
          type: object
          nullable: true
          description: An alternative place for these fields, which RustKissVDB clients use.
          properties:
            filters: {type: object, additionalProperties: true, nullable: true}
            filter: {type: object, additionalProperties: true, nullable: true}
            include_meta: {type: boolean, nullable: true}
            include_vector: {type: boolean, nullable: true}
    Hits:
      type: object
      required: [hits]
      x-closed: true
      properties:
        hits:
          type: array
          items:
            type: object
            required: [id, score, meta]
            x-closed: true
            properties:
              id: {type: string}
              score: {type: number}
              vector_score: {type: number, description: 'The similarity to the vector, in a hybrid search. Missing if the vector ranking lacks the hit.'}
              text_score: {type: number, description: 'The relevance to the text, in a hybrid search. Missing if the text ranking lacks the hit.'}
              meta: {$ref: '#/components/schemas/Meta'}
              vector: {type: array, items: {type: number}, description: The vector as it was written. Present only with `include_vector`.}
    SearchBatch:
      type: object
      required: [searches]
      properties:
        include_vector: {type: boolean, nullable: true, description: 'If true, applies to every search. The vectors of all hits together may have at most 16,777,216 values.'}
        searches:
          type: array
          minItems: 1
          description: At most MAX_VECTOR_BATCH.
          items: {$ref: '#/components/schemas/Search'}
    HitsBatch:
      type: object
      required: [results]
      x-closed: true
      properties:
        results:
          type: array
          minItems: 1
          items: {$ref: '#/components/schemas/Hits'}
    Vacuumed:
      type: object
      required: [ok, reclaimed_bytes]
      x-closed: true
      properties:
        ok: {type: boolean, enum: [true]}
        reclaimed_bytes: {type: integer, format: int64, x-go-type: int, minimum: 0}
    Done:
      type: object
      required: [ok]
      x-closed: true
      properties:
        ok: {type: boolean, enum: [true]}
    PointDeleted:
      type: object
      required: [deleted]
      x-closed: true
      properties:
        deleted: {type: boolean, enum: [true]}
    Transaction:
      type: object
      required: [operations]
      description: '`rows`, `big_integers` and `infinity` are defaults for all `sql.exec`.'
      allOf:
        - $ref: '#/components/schemas/SQLShape'
      properties:
        operations:
          type: array
          minItems: 1
          maxItems: 256
          items:
            title: Operation
            oneOf:
              - title: StatePutOperation
                type: object
                required: [op, key, value]
                properties:
                  op: {type: string, enum: [state.put]}
                  key: {type: string, minLength: 1}
                  value: {nullable: true}
                  keep_ttl: {type: boolean, nullable: true}
                  ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: StateDeleteOperation
                type: object
                required: [op, key]
                properties:
                  op: {type: string, enum: [state.delete]}
                  key: {type: string, minLength: 1}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: StateCheckOperation
                type: object
                required: [op, key, if_revision]
                properties:
                  op: {type: string, enum: [state.check]}
                  key: {type: string, minLength: 1}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0}
              - title: StateAddOperation
                allOf:
                  - $ref: '#/components/schemas/Add'
                  - type: object
                    required: [op, key]
                    properties:
                      op: {type: string, enum: [state.add]}
                      key: {type: string, minLength: 1}
              - title: StateTouchOperation
                allOf:
                  - $ref: '#/components/schemas/Touch'
                  - type: object
                    required: [op, key]
                    properties:
                      op: {type: string, enum: [state.touch]}
                      key: {type: string, minLength: 1}
              - title: DocUpdateOperation
                allOf:
                  - $ref: '#/components/schemas/DocUpdate'
                  - type: object
                    required: [op, collection]
                    properties:
                      op: {type: string, enum: [doc.update]}
                      collection: {$ref: '#/components/schemas/CollectionName'}
              - title: DocInsertOperation
                type: object
                required: [op, collection, doc]
                properties:
                  op: {type: string, enum: [doc.insert]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  doc: {nullable: true}
                  ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: DocPutOperation
                type: object
                required: [op, collection, id, doc]
                properties:
                  op: {type: string, enum: [doc.put]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  id: {type: string, minLength: 1}
                  doc: {nullable: true}
                  keep_ttl: {type: boolean, nullable: true}
                  ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: DocPatchOperation
                type: object
                required: [op, collection, id, patch]
                properties:
                  op: {type: string, enum: [doc.patch]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  id: {type: string, minLength: 1}
                  patch: {nullable: true, description: A merge patch. A JSON Patch is refused.}
                  doc: {allOf: [{additionalProperties: true}], x-go-type: any, x-go-type-skip-optional-pointer: true, description: The same as patch.}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: DocDeleteMatchingOperation
                type: object
                required: [op, collection, filter]
                properties:
                  op: {type: string, enum: [doc.delete_matching]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  filter: {type: object, additionalProperties: true, minProperties: 1}
              - title: DocDeleteOperation
                type: object
                required: [op, collection, id]
                properties:
                  op: {type: string, enum: [doc.delete]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  id: {type: string, minLength: 1}
                  if_revision: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: VectorUpsertOperation
                type: object
                required: [op, collection, id]
                description: Requires `vector` or `vector_b64`.
                properties:
                  op: {type: string, enum: [vector.upsert]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  id: {type: string, minLength: 1}
                  vector: {nullable: true, allOf: [{$ref: '#/components/schemas/Vector'}]}
                  vector_b64: {$ref: '#/components/schemas/VectorB64'}
                  meta: {$ref: '#/components/schemas/Meta'}
                  ttl_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
              - title: VectorUpsertBatchOperation
                type: object
                required: [op, collection, items]
                properties:
                  op: {type: string, enum: [vector.upsert_batch]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  items:
                    type: array
                    maxItems: 10000
                    description: An invalid item fails the whole transaction. All batches of a transaction together may have at most 10,000 items.
                    items: {$ref: '#/components/schemas/Point'}
              - title: VectorUpdateOperation
                allOf:
                  - $ref: '#/components/schemas/PointUpdate'
                  - type: object
                    required: [op, collection]
                    properties:
                      op: {type: string, enum: [vector.update]}
                      collection: {$ref: '#/components/schemas/CollectionName'}
              - title: VectorDeleteOperation
                type: object
                required: [op, collection, id]
                properties:
                  op: {type: string, enum: [vector.delete]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  id: {type: string, minLength: 1}
              - title: VectorDeleteMatchingOperation
                type: object
                required: [op, collection, filters]
                properties:
                  op: {type: string, enum: [vector.delete_matching]}
                  collection: {$ref: '#/components/schemas/CollectionName'}
                  filters: {type: object, additionalProperties: true, minProperties: 1}
              - title: SQLExecOperation
                allOf:
                  - $ref: '#/components/schemas/SQLWrite'
                  - $ref: '#/components/schemas/SQLShape'
                  - type: object
                    required: [op]
                    properties:
                      op: {type: string, enum: [sql.exec]}
    TransactionResult:
      type: object
      required: [results]
      x-closed: true
      properties:
        results:
          type: array
          minItems: 1
          maxItems: 256
          items: {$ref: '#/components/schemas/OperationResult'}
    OperationResult:
      type: object
      description: The members that the operation's own route returns.
      properties:
        key: {type: string}
        value: {nullable: true}
        id: {type: string}
        doc: {nullable: true}
        revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true}
        documents: {type: array, items: {$ref: '#/components/schemas/Document'}}
        count: {type: integer, format: int64, x-go-type: int, minimum: 0}
        next: {type: string}
        deleted: {description: 'Whether the item has existed, or the number of items that a filter has deleted.'}
        more: {type: boolean}
        results: {type: array, items: {$ref: '#/components/schemas/PointStatus'}}
        ok: {type: boolean}
        rows_affected: {type: integer, format: int64, x-go-type: int, minimum: 0}
        last_insert_id: {$ref: '#/components/schemas/SQLRowID'}
        rows: {$ref: '#/components/schemas/SQLFound'}
        columns: {$ref: '#/components/schemas/SQLColumns'}
        types: {$ref: '#/components/schemas/SQLTypes'}
      x-oneOf:
        - $ref: '#/components/schemas/PutResult'
        - $ref: '#/components/schemas/Item'
        - $ref: '#/components/schemas/Document'
        - $ref: '#/components/schemas/Documents'
        - $ref: '#/components/schemas/Deleted'
        - $ref: '#/components/schemas/MatchingDeleted'
        - $ref: '#/components/schemas/PointBatchResult'
        - $ref: '#/components/schemas/Done'
        - $ref: '#/components/schemas/SQLExecuted'
    ErrorPair:
      type: object
      required: [error, message]
      x-closed: true
      properties:
        error: {$ref: '#/components/schemas/ErrorCode'}
        message: {type: string, minLength: 1}
    Cluster:
      type: object
      required: [cluster, node, leader, term, members]
      x-closed: true
      properties:
        cluster: {type: string}
        node: {type: string}
        leader: {type: string, nullable: true, description: Member id; null when none is known.}
        term: {$ref: '#/components/schemas/Uint64'}
        members:
          type: array
          items:
            type: object
            required: [id, url, address, voter, role, reachable, applied_offset, lag, version]
            x-closed: true
            properties:
              id: {type: string}
              url: {type: string, description: 'If the member cannot be reached, its last known URL.'}
              address: {type: string}
              voter: {type: boolean}
              role: {type: string, description: '`leader`, `follower`, `candidate`, `non-voter`, `halted` or `unknown`.'}
              reachable: {type: boolean}
              applied_offset: {$ref: '#/components/schemas/Uint64'}
              lag: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Offsets behind the leader.}
              version: {type: string}
              priority: {type: integer, format: int, description: Its CLUSTER_PRIORITY.}
              stale_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Its `Kiss-Stale`; missing unless it is stale.}
              disk_free: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Bytes left on the disk of its data folder.}
              memory: {type: integer, format: int64, x-go-type: int, minimum: 0, description: "Bytes of memory in use, without garbage and cached indexes."}
              memory_limit: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Bytes of memory that it may use; missing if no limit is known.}
              memory_parts:
                type: object
                additionalProperties: {type: integer, format: int64, x-go-type: int, minimum: 0}
                description: Memory use in bytes by component, such as `keys` or `tombstones`. Later versions may add names. Missing if the member runs version 0.3.
              checksum: {$ref: '#/components/schemas/Checksum'}
              urls:
                type: array
                description: |
                  All URLs of the member, starting with `url`. Some may work only in another network; `Kiss-Node` tells which node
                  answered.
                items: {type: string}
              warnings:
                type: array
                description: Warnings about this member.
                items:
                  type: object
                  required: [check, message]
                  x-closed: true
                  properties:
                    check: {type: string, description: Name of the check in /readyz.}
                    message: {type: string}
    Backups:
      type: object
      required: [target, running, backups]
      x-closed: true
      properties:
        target: {type: string, description: Folder or bucket.}
        running: {type: boolean, description: This node is writing a full backup that was requested.}
        error: {type: string, description: "Why the backups could not be listed, or why the last requested one failed."}
        backups:
          type: array
          items:
            type: object
            required: [time, offset, bytes, cluster]
            x-closed: true
            properties:
              time: {type: string, format: date-time}
              offset: {$ref: '#/components/schemas/Uint64'}
              bytes: {type: integer, format: int64, x-go-type: int, minimum: 0}
              cluster: {type: string}
              log_until: {type: string, format: date-time, description: The saved log allows a restore to any moment between this backup and this time.}
    Checksum:
      type: object
      required: [index, offset, hash]
      x-closed: true
      properties:
        index: {type: integer, format: int64, x-go-type: int, minimum: 0, description: Position in the log.}
        offset: {$ref: '#/components/schemas/Uint64'}
        hash: {type: string}
    Record:
      type: object
      required: [offset, ts_ms, type, data]
      x-closed: true
      properties:
        offset: {type: integer, format: int64, x-go-type: int, minimum: 1}
        tx:
          type: array
          description: First and last offset of the transaction that includes this event.
          minItems: 2
          maxItems: 2
          items: {type: integer, format: int64, x-go-type: int, minimum: 1}
        ts_ms: {type: integer, format: int64, x-go-type: int, minimum: 0}
        type:
          type: string
          enum: [state_updated, state_deleted, state_touched, vector_collection_created, vector_collection_deleted, vector_added, vector_upserted, vector_updated, vector_deleted, sql_executed]
        data: {$ref: '#/components/schemas/RecordData'}
    RecordData:
      type: object
      description: The members depend on the `type` of the event.
      x-closed: true
      properties:
        key: {type: string}
        collection: {type: string, description: 'The collection of vectors, or of the document to which `key` belongs.'}
        id: {type: string, description: The id of the point or document. Missing if a whole collection is concerned.}
        value: {nullable: true}
        revision: {type: integer, format: int64, x-go-type: int, minimum: 1}
        expires_at_ms: {type: integer, format: int64, x-go-type: int, minimum: 0, nullable: true, description: Null or missing if the item does not expire.}
        position: {type: integer, format: int, minimum: 0, description: 'In a view with `limit`, the index of the document once the whole group of changes has been applied.'}
        reason: {type: string, enum: [explicit, ttl, unmatched], description: '`ttl`: the item has expired. `unmatched`: it still exists but no longer matches the filter.'}
        dim: {$ref: '#/components/schemas/Dim'}
        metric: {$ref: '#/components/schemas/Metric'}
        meta: {$ref: '#/components/schemas/Meta'}
        vector: {$ref: '#/components/schemas/Vector'}
        changes:
          type: array
          description: |
            The changed rows in order: at most 1,000, with at most 128 KiB of keys. Events written by earlier versions have neither
            this field nor `tables`.
          items: {$ref: '#/components/schemas/RowChange'}
        more: {type: boolean, enum: [true], description: There were more changes.}
        rows_affected: {type: integer, format: int64, x-go-type: int, minimum: 0}
        statements: {type: integer, format: int, minimum: 0}
        tables:
          type: array
          description: |
            All changed tables, except shadow tables and temporary tables. A renamed table is listed under both names. Altered,
            dropped and virtual tables have no rows in `changes`.
          items: {type: string}
      x-oneOf:
        - title: state_updated
          required: [expires_at_ms, key, revision, value]
          x-closed: true
          properties: {collection: {}, expires_at_ms: {nullable: true}, id: {}, key: {}, revision: {}, value: {nullable: true}, position: {}}
        - title: state_touched
          required: [expires_at_ms, key]
          x-closed: true
          properties: {collection: {}, expires_at_ms: {minimum: 1}, id: {}, key: {}}
        - title: state_deleted
          required: [key, reason]
          x-closed: true
          properties: {collection: {}, id: {}, key: {}, reason: {}}
        - title: vector_collection_created
          required: [collection, dim, metric]
          x-closed: true
          properties: {collection: {$ref: '#/components/schemas/CollectionName'}, dim: {}, metric: {}}
        - title: vector_added, vector_upserted and vector_updated
          required: [collection, id, meta, vector]
          x-closed: true
          properties: {collection: {$ref: '#/components/schemas/CollectionName'}, expires_at_ms: {minimum: 1}, id: {}, meta: {nullable: true}, vector: {}}
        - title: vector_deleted and vector_collection_deleted
          required: [collection]
          x-closed: true
          properties: {collection: {$ref: '#/components/schemas/CollectionName'}, id: {}, reason: {enum: [ttl, unmatched]}}
        - title: sql_executed
          required: [rows_affected, statements]
          x-closed: true
          properties: {changes: {}, more: {}, rows_affected: {}, statements: {}, tables: {}}
    RowChange:
      type: object
      required: [op, rowid, table]
      x-closed: true
      properties:
        key:
          type: object
          description: |
            The columns of the primary key, or `rowid` if the table has no primary key. Except for a delete, these are the
            values after the change. Missing in events written by earlier versions.
          additionalProperties: {$ref: '#/components/schemas/SQLParam'}
        old_key:
          type: object
          description: The key before an update that has changed it.
          additionalProperties: {$ref: '#/components/schemas/SQLParam'}
        op: {enum: [insert, update, delete], type: string}
        rowid: {type: integer, format: int64, nullable: true, description: null for a table WITHOUT ROWID.}
        table: {type: string}
    Gap:
      type: object
      required: [from_offset, to_offset, dropped, reason]
      x-closed: true
      properties:
        from_offset: {$ref: '#/components/schemas/Uint64'}
        to_offset: {$ref: '#/components/schemas/Uint64'}
        dropped: {$ref: '#/components/schemas/Uint64'}
        reason: {type: string, enum: [history_gone, restored, other_cluster]}
    Hello:
      type: object
      required: [cluster, node, head, oldest]
      x-closed: true
      properties:
        cluster: {type: string}
        node: {type: string}
        head: {$ref: '#/components/schemas/Uint64'}
        oldest: {$ref: '#/components/schemas/Uint64'}
    CaughtUp:
      type: object
      required: [head]
      x-closed: true
      properties:
        head: {$ref: '#/components/schemas/Uint64'}
    Snapshot:
      type: object
      required: [offset]
      x-closed: true
      properties:
        offset: {$ref: '#/components/schemas/Uint64'}
    Progress:
      type: object
      required: [offset]
      x-closed: true
      properties:
        offset: {$ref: '#/components/schemas/Uint64'}
