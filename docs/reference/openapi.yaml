openapi: "3.0.3"

info:
  title: weed
  version: "0.7.0"
  license: {name: Apache-2.0}
  description: |-
    The HTTP APIs of weed's masters (port 9333) and volume servers (port 8080). To store a file, call `assign` on any master, and
    then `uploadFile` on the volume server that it names. Keep the file id. `lookup` finds the servers for `readFile` and
    `deleteFile`. A generated client needs one instance for each server.

    ## Servers and permissions

    Each operation's `x-permission` names the servers that have it, and what the caller needs there.

    | Permission | Granted to |
    |---|---|
    | `anyone` | Everyone. Callers that are not admitted see file ids without their cookies, as `3,01xxxxxxxx`, and no names of buckets. |
    | `read` | Everyone. With a read key, only the holders of a read token. |
    | `write` | Admitted callers. With a write key they need a write token too, and without a white list the token suffices. |
    | `admin` | Admitted callers. |

    With a white list, exactly its addresses are admitted. Without one, the server's own machine and callers with a verified
    client certificate are admitted, or everyone with `-insecure`. With TLS, use `https` on the same ports.

    A request that an untrusted proxy has forwarded is not admitted. A browser gets 403 for whatever changes something, unless it
    has a token for that file, and for whatever needs admission if it comes from another page or under an unknown host name.
    A GET that administers gets 403 under such a name from any client.

    ## Conventions

    - Followers forward requests to the leader. Each master itself serves `/cluster/*`, `/stats/*`, `/vol/directories`,
      `/ui/index.html` and the health checks.
    - A master also reads the parameters of `/delete` and of the forwarded routes under `/dir`, `/vol`, `/col` and `/collection`
      from a form body of up to 1 MiB. Unknown parameters are ignored.
    - HEAD works wherever GET does. A path with `x-any-method` treats all methods alike, as SeaweedFS does, so even a GET can
      change data there. On other paths, a method that is not listed may get 405 or 400.
    - A master's responses have `Cache-Control: no-store`. A volume server's have `X-Amz-Request-Id`, which is copied from the
      request or generated.
    - Any request can get 400 if it is malformed, 408 if its head takes more than 10 s, and 431 if its head exceeds 64 KiB or
      1,000 lines. A path with empty segments is redirected with 301 or 307.
    - A volume server's `-port.public` serves only health checks, and GET, HEAD and OPTIONS of files. A master with `-disableHttp` answers 404 except
      for pages, health checks, `/cluster/*` and `/stats/tls`.
    - Later releases may add fields and enum values. Requests with `X-Change-*` headers are internal to replication and are not
      described here.

servers: [{url: http://127.0.0.1:9333, description: Any master}]

tags:
  - {name: files, description: Everything that an application needs}
  - {name: status, description: Health checks and reports}
  - {name: volumes, description: Volumes and collections}
  - {name: jobs, description: The leader's background work}
  - {name: pages, description: Pages for browsers}

paths:
  /dir/assign:
    x-any-method: true
    get:
      operationId: assign
      tags: [files]
      summary: Reserve a file id
      description: The master creates volumes if none is writable. Upload the file to the returned server.
      x-permission: {master: admin}
      parameters:
        - name: uploadOnly
          in: query
          description: Limits the token to the upload of one new file. It needs an enforced write key, and a `count` of 1.
          schema: {type: boolean}
        - {name: maxBytes, in: query, description: The largest file that the token allows. It implies `uploadOnly`., schema: {type: integer, format: int64}}
        - name: types
          in: query
          description: Up to 32 content types that the token allows, such as `image/png,video/*`. It implies `uploadOnly`.
          schema: {type: string}
        - $ref: "#/components/parameters/count"
        - $ref: "#/components/parameters/collection"
        - $ref: "#/components/parameters/replication"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/disk"
        - $ref: "#/components/parameters/dataCenter"
        - $ref: "#/components/parameters/rack"
        - $ref: "#/components/parameters/dataNode"
        - $ref: "#/components/parameters/writableVolumeCount"
        - $ref: "#/components/parameters/dataSize"
        - $ref: "#/components/parameters/preallocate"
        - $ref: "#/components/parameters/memoryMapMaxSizeMb"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The file id and its volume server.
          headers: {Authorization: {$ref: "#/components/headers/Authorization"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Assignment"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: >-
            A parameter is invalid, no volume server has ever joined, or all are full. The message has the reason for each server.
            If the collection has reached its quota, `cause` is `quota`. On a site that is not the primary, it is `standby`.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "500":
          description: The master cannot write its log.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/NotAssigned"}

  /submit:
    post:
      operationId: submit
      tags: [files]
      summary: Assign and upload in one request
      description: >-
        The master relays the body, which may also be raw, to a volume server. It needs no token. Parameters are read from the
        query only.
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/count"
        - $ref: "#/components/parameters/collection"
        - $ref: "#/components/parameters/replication"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/disk"
        - $ref: "#/components/parameters/dataCenter"
        - $ref: "#/components/parameters/rack"
        - $ref: "#/components/parameters/dataNode"
        - $ref: "#/components/parameters/writableVolumeCount"
        - $ref: "#/components/parameters/dataSize"
        - $ref: "#/components/parameters/preallocate"
        - $ref: "#/components/parameters/memoryMapMaxSizeMb"
        - $ref: "#/components/parameters/ts"
        - $ref: "#/components/parameters/Content-Disposition"
        - $ref: "#/components/parameters/Content-Encoding"
        - $ref: "#/components/parameters/Content-MD5"
        - $ref: "#/components/parameters/Seaweed-Cache-Control"
        - $ref: "#/components/parameters/pretty"
      requestBody: {$ref: "#/components/requestBodies/Form"}
      responses:
        "201":
          description: The file is stored.
          content: {application/json: {schema: {$ref: "#/components/schemas/Submission"}}}
        "400":
          description: A parameter or the body is invalid, or the file is too large.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The collection has reached its quota, or the site is not the primary; `cause` is `quota` or `standby`.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "500":
          description: No volume can take the file, or the volume server failed.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/NotAssigned"}

  /dir/lookup:
    x-any-method: true
    get:
      operationId: lookup
      tags: [files]
      summary: Find the servers of a volume, or get a token for a file
      description: Known volumes are found even while there is no leader.
      x-permission: {master: admin}
      parameters:
        - {name: volumeId, in: query, description: A volume id. Anything from a comma on is ignored., schema: {type: string}}
        - name: fileId
          in: query
          description: A file id, in place of `volumeId`. The response then has a token to overwrite or delete that file.
          schema: {$ref: "#/components/schemas/FileId"}
        - {name: read, in: query, description: Returns a read token instead., schema: {type: string, enum: ["yes"]}}
        - $ref: "#/components/parameters/onlyCollection"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The servers.
          headers: {Authorization: {$ref: "#/components/headers/Authorization"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Lookup"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "404":
          description: The volume id is missing, invalid or unknown.
          content: {application/json: {schema: {$ref: "#/components/schemas/Lookup"}}}
        "503":
          description: The volume has no available replica, or its servers are not known yet.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Lookup"}}}

  /{fid}:
    get:
      operationId: readFile
      tags: [files]
      summary: Read a file
      description: |-
        By default, a volume server fetches the file from another one if it lacks the volume. It always tries other replicas if
        its own is damaged. A master redirects every method on this path to a volume server, and takes `collection` as a lookup
        does.

        A chunk manifest is served as the file that it describes. The first 10,000 local and 256 remote chunks are checked in
        advance, and the first 16 MiB of local, unreplicated chunks are verified. Damage in a later chunk closes the connection
        early.

        Successful responses have `Access-Control-Allow-Origin: *` unless another value was stored.
      x-permission: {volume: read, master: anyone}
      servers: [{url: http://127.0.0.1:8080}, {url: http://127.0.0.1:9333}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/fid"
        - $ref: "#/components/parameters/dl"
        - $ref: "#/components/parameters/readDeleted"
        - $ref: "#/components/parameters/assemble"
        - $ref: "#/components/parameters/proxied"
        - $ref: "#/components/parameters/width"
        - $ref: "#/components/parameters/height"
        - $ref: "#/components/parameters/mode"
        - $ref: "#/components/parameters/crop_x1"
        - $ref: "#/components/parameters/crop_y1"
        - $ref: "#/components/parameters/crop_x2"
        - $ref: "#/components/parameters/crop_y2"
        - $ref: "#/components/parameters/response-content-type"
        - $ref: "#/components/parameters/response-content-disposition"
        - $ref: "#/components/parameters/response-content-encoding"
        - $ref: "#/components/parameters/response-content-language"
        - $ref: "#/components/parameters/response-cache-control"
        - $ref: "#/components/parameters/response-expires"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/If-Range"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Modified-Since"
        - $ref: "#/components/parameters/If-Unmodified-Since"
        - $ref: "#/components/parameters/Accept-Encoding"
      responses:
        "200": {$ref: "#/components/responses/Content"}
        "206": {$ref: "#/components/responses/PartialContent"}
        "301": {$ref: "#/components/responses/OtherServer"}
        "304": {$ref: "#/components/responses/NotModified"}
        "308": {$ref: "#/components/responses/ToVolumeServer"}
        "400": {$ref: "#/components/responses/InvalidFileId"}
        "401": {$ref: "#/components/responses/NeedsRead"}
        "404": {$ref: "#/components/responses/NoFile"}
        "412": {$ref: "#/components/responses/ReadConditionFailed"}
        "416": {$ref: "#/components/responses/InvalidRange"}
        "500": {$ref: "#/components/responses/Damaged"}
        "501": {$ref: "#/components/responses/Unserved"}
        "502": {$ref: "#/components/responses/Unreachable"}
        "503": {$ref: "#/components/responses/ReadLater"}
    head:
      operationId: readFileHeaders
      tags: [files]
      summary: Read the headers of a file
      x-permission: {volume: read, master: anyone}
      servers: [{url: http://127.0.0.1:8080}, {url: http://127.0.0.1:9333}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/fid"
        - $ref: "#/components/parameters/dl"
        - $ref: "#/components/parameters/readDeleted"
        - $ref: "#/components/parameters/assemble"
        - $ref: "#/components/parameters/proxied"
        - $ref: "#/components/parameters/width"
        - $ref: "#/components/parameters/height"
        - $ref: "#/components/parameters/mode"
        - $ref: "#/components/parameters/crop_x1"
        - $ref: "#/components/parameters/crop_y1"
        - $ref: "#/components/parameters/crop_x2"
        - $ref: "#/components/parameters/crop_y2"
        - $ref: "#/components/parameters/response-content-type"
        - $ref: "#/components/parameters/response-content-disposition"
        - $ref: "#/components/parameters/response-content-encoding"
        - $ref: "#/components/parameters/response-content-language"
        - $ref: "#/components/parameters/response-cache-control"
        - $ref: "#/components/parameters/response-expires"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/If-Range"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Modified-Since"
        - $ref: "#/components/parameters/If-Unmodified-Since"
        - $ref: "#/components/parameters/Accept-Encoding"
      responses:
        "200": {$ref: "#/components/responses/Content"}
        "206": {$ref: "#/components/responses/PartialContent"}
        "301": {$ref: "#/components/responses/OtherServer"}
        "304": {$ref: "#/components/responses/NotModified"}
        "308": {$ref: "#/components/responses/ToVolumeServer"}
        "400": {$ref: "#/components/responses/InvalidFileId"}
        "401": {$ref: "#/components/responses/NeedsRead"}
        "404": {$ref: "#/components/responses/NoFile"}
        "412": {$ref: "#/components/responses/ReadConditionFailed"}
        "416": {$ref: "#/components/responses/InvalidRange"}
        "500": {$ref: "#/components/responses/Damaged"}
        "501": {$ref: "#/components/responses/Unserved"}
        "502": {$ref: "#/components/responses/Unreachable"}
        "503": {$ref: "#/components/responses/ReadLater"}
    post:
      operationId: uploadForm
      tags: [files]
      summary: Upload or overwrite a file from a form
      description: |-
        POST and PUT both accept a form or a raw body. The server compresses text that shrinks to
        less than 90%, and forwards the upload if it lacks the volume.

        Overwriting a chunk manifest leaves its chunks stored. Two concurrent conditional uploads of identical bytes through
        different servers can both succeed.
      x-permission: {volume: write}
      servers: [{url: http://127.0.0.1:8080}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/fid"
        - $ref: "#/components/parameters/ts"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/isManifest"
        - $ref: "#/components/parameters/fsync"
        - $ref: "#/components/parameters/type"
        - $ref: "#/components/parameters/Content-MD5"
        - $ref: "#/components/parameters/Seaweed-Cache-Control"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Unmodified-Since"
      requestBody: {$ref: "#/components/requestBodies/Form"}
      responses:
        "201": {$ref: "#/components/responses/Uploaded"}
        "400": {$ref: "#/components/responses/InvalidUpload"}
        "401": {$ref: "#/components/responses/NeedsWrite"}
        "408": {$ref: "#/components/responses/UploadTimedOut"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "413": {$ref: "#/components/responses/BeyondToken"}
        "415": {$ref: "#/components/responses/BeyondToken"}
        "500": {$ref: "#/components/responses/UploadFailed"}
        "503": {$ref: "#/components/responses/Busy"}
    put:
      operationId: uploadFile
      tags: [files]
      summary: Upload or overwrite a file from a raw body
      description: The body may have any `Content-Type`, which is stored and returned by reads. The rules of POST apply.
      x-permission: {volume: write}
      servers: [{url: http://127.0.0.1:8080}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/fid"
        - $ref: "#/components/parameters/ts"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/isManifest"
        - $ref: "#/components/parameters/fsync"
        - $ref: "#/components/parameters/type"
        - $ref: "#/components/parameters/Content-MD5"
        - $ref: "#/components/parameters/Seaweed-Cache-Control"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Unmodified-Since"
        - $ref: "#/components/parameters/Content-Disposition"
        - $ref: "#/components/parameters/Content-Encoding"
        - $ref: "#/components/parameters/Content-Range"
      requestBody: {$ref: "#/components/requestBodies/Raw"}
      responses:
        "201": {$ref: "#/components/responses/Uploaded"}
        "400": {$ref: "#/components/responses/InvalidUpload"}
        "401": {$ref: "#/components/responses/NeedsWrite"}
        "408": {$ref: "#/components/responses/UploadTimedOut"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "413": {$ref: "#/components/responses/BeyondToken"}
        "415": {$ref: "#/components/responses/BeyondToken"}
        "500": {$ref: "#/components/responses/UploadFailed"}
        "503": {$ref: "#/components/responses/Busy"}
    delete:
      operationId: deleteFile
      tags: [files]
      summary: Delete a file
      description: >-
        The chunks of a manifest are deleted first, on whichever servers they are. With a condition they are deleted last, so a
        failure can leave some behind; undelete the file and delete it again to free them.

        To remove a manifest whose chunks are in a lost
        volume, overwrite it with a plain file and delete that. The server forwards the request if it lacks the volume.
      x-permission: {volume: write}
      servers: [{url: http://127.0.0.1:8080}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/fid"
        - $ref: "#/components/parameters/type"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Unmodified-Since"
      responses:
        "202": {$ref: "#/components/responses/Deleted"}
        "400": {$ref: "#/components/responses/InvalidDelete"}
        "401": {$ref: "#/components/responses/NeedsWrite"}
        "404": {$ref: "#/components/responses/NothingDeleted"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "500": {$ref: "#/components/responses/DeleteFailed"}
        "503": {$ref: "#/components/responses/Busy"}
    options:
      operationId: preflight
      tags: [files]
      summary: Answer a CORS preflight request
      x-permission: {volume: anyone}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/fid"
      responses:
        "200":
          description: Every origin is allowed.
          headers:
            Access-Control-Allow-Methods: {$ref: "#/components/headers/Access-Control-Allow-Methods"}
            Access-Control-Allow-Headers: {$ref: "#/components/headers/Access-Control-Allow-Headers"}

  /{volume}/{key}/{name}:
    get:
      operationId: readFileAs
      tags: [files]
      summary: Read a file under another name
      description: >-
        HEAD and DELETE accept this form of a file id too, and `/{name}` may be left out. Uploads accept only the form with a
        comma.
      x-permission: {volume: read}
      servers: [{url: http://127.0.0.1:8080}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - $ref: "#/components/parameters/volume"
        - $ref: "#/components/parameters/key"
        - $ref: "#/components/parameters/name"
        - $ref: "#/components/parameters/dl"
        - $ref: "#/components/parameters/readDeleted"
        - $ref: "#/components/parameters/assemble"
        - $ref: "#/components/parameters/proxied"
        - $ref: "#/components/parameters/width"
        - $ref: "#/components/parameters/height"
        - $ref: "#/components/parameters/mode"
        - $ref: "#/components/parameters/crop_x1"
        - $ref: "#/components/parameters/crop_y1"
        - $ref: "#/components/parameters/crop_x2"
        - $ref: "#/components/parameters/crop_y2"
        - $ref: "#/components/parameters/response-content-type"
        - $ref: "#/components/parameters/response-content-disposition"
        - $ref: "#/components/parameters/response-content-encoding"
        - $ref: "#/components/parameters/response-content-language"
        - $ref: "#/components/parameters/response-cache-control"
        - $ref: "#/components/parameters/response-expires"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/If-Range"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/If-Modified-Since"
        - $ref: "#/components/parameters/If-Unmodified-Since"
        - $ref: "#/components/parameters/Accept-Encoding"
      responses:
        "200": {$ref: "#/components/responses/Content"}
        "206": {$ref: "#/components/responses/PartialContent"}
        "301": {$ref: "#/components/responses/OtherServer"}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/InvalidFileId"}
        "401": {$ref: "#/components/responses/NeedsRead"}
        "404": {$ref: "#/components/responses/NoFile"}
        "412": {$ref: "#/components/responses/ReadConditionFailed"}
        "416": {$ref: "#/components/responses/InvalidRange"}
        "500": {$ref: "#/components/responses/Damaged"}
        "501": {$ref: "#/components/responses/Unserved"}
        "502": {$ref: "#/components/responses/Unreachable"}
        "503": {$ref: "#/components/responses/ReadLater"}

  /delete:
    x-any-method: true
    post:
      operationId: deleteFiles
      tags: [files]
      summary: Delete several files
      description: >-
        A master takes 1 to 1,000 ids and needs no token. A volume server refuses chunk manifests in its own volumes, and refuses
        the whole request if it requires write tokens.
      x-permission: {master: admin, volume: write}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - name: fid
          in: query
          required: true
          description: The files.
          schema: {type: array, items: {$ref: "#/components/schemas/FileId"}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "202":
          description: "A result for each file: an object from a master, and an array from a volume server."
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/DeleteResults"
                  - {type: array, items: {$ref: "#/components/schemas/DeleteResult"}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /undelete:
    post:
      operationId: undeleteFile
      tags: [files]
      summary: Restore a deleted file
      description: This works until the volume is vacuumed. Any volume server takes the request.
      x-permission: {volume: write}
      servers: [{url: http://127.0.0.1:8080}]
      security: [{}, {bearerToken: []}, {queryToken: []}, {cookieToken: []}]
      parameters:
        - {name: fid, in: query, required: true, description: The file., schema: {$ref: "#/components/schemas/FileId"}}
        - name: dryRun
          in: query
          description: Only checks that the file and its chunks can be restored, and that their volumes take writes.
          schema: {type: boolean}
        - name: check
          in: query
          description: >-
            With `false`, a dry run leaves out the check for writes. That is the default only with both `local=true` and
            `chunks=false`.
          schema: {type: boolean}
        - name: chunks
          in: query
          description: With `false`, restores a manifest without its chunks.
          schema: {type: boolean}
        - name: local
          in: query
          description: Takes this replica's record without asking the others for a later one.
          schema: {type: boolean}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The outcome., content: {application/json: {schema: {$ref: "#/components/schemas/Undeletion"}}}}
        "400": {description: A parameter is invalid., content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        "401": {$ref: "#/components/responses/NeedsWrite"}
        "404":
          description: The file or a chunk is unknown, expired or vacuumed, or the cookie is wrong.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "500":
          description: The record is damaged, or the write failed.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Busy"}

  /live:
    x-any-method: true
    get:
      operationId: listLiveFiles
      tags: [files]
      summary: List the ids of the files in a local replica
      description: Only metadata is read. A page covers `limit` keys, and may be empty.
      x-permission: {volume: admin}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - {name: volume, in: query, required: true, description: The volume., schema: {$ref: "#/components/schemas/VolumeId"}}
        - {name: from, in: query, description: "The first key in decimal, such as the `next` of the previous page.", schema: {type: string}}
        - {name: limit, in: query, description: The number of keys., schema: {type: integer, minimum: 1, maximum: 4096, default: 4096}}
        - {name: onlyChunked, in: query, description: Lists only chunk manifests., schema: {type: boolean, default: false}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: One page., content: {application/json: {schema: {$ref: "#/components/schemas/LiveFiles"}}}}
        "400": {description: A parameter is invalid., content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "404":
          description: This server lacks the volume.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "500":
          description: The volume cannot be read.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503":
          description: The disk is overloaded.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  /deleted:
    x-any-method: true
    get:
      operationId: listDeletedFiles
      tags: [files]
      summary: List the deleted files of a local replica
      description: A page covers 4,096 keys, and may be empty.
      x-permission: {volume: admin}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - {name: volume, in: query, required: true, description: The volume., schema: {$ref: "#/components/schemas/VolumeId"}}
        - {name: from, in: query, description: The `next` of the previous page., schema: {type: string}}
        - name: withinSeconds
          in: query
          description: Leaves out files that were deleted earlier.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: One page., content: {application/json: {schema: {$ref: "#/components/schemas/DeletedFiles"}}}}
        "400": {description: A parameter is invalid., content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "404":
          description: This server lacks the volume.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "500":
          description: The volume cannot be read.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503":
          description: The disk is overloaded.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  /bucket:
    post:
      operationId: serveGateway
      tags: [volumes]
      summary: Serve weed's S3 gateway
      description: The messages of this route are internal, and may change with any release.
      x-permission: {master: admin, volume: admin}
      responses:
        "400":
          description: The request is not a gateway's.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}

  /clock/confirm:
    post:
      operationId: confirmClock
      tags: [status]
      summary: Declare that a volume server's clock is right
      description: The server then deletes all that has expired by its clock, including files uploaded while the clock was behind.
      x-permission: {volume: admin}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The clock is trusted.
          content: {application/json: {schema: {$ref: "#/components/schemas/ConfirmedClock"}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "409":
          description: The clock differs from the leader's.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  /healthz:
    x-any-method: true
    get:
      operationId: checkHealth
      tags: [status]
      summary: Check that a server is alive
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      responses:
        "200": {description: The server is alive.}
        "503":
          description: A volume server is stopping, was told to leave by the SeaweedFS shell, or has only stalled directories.

  /readyz:
    get:
      operationId: checkReadiness
      tags: [status]
      summary: Check that a server is ready
      description: A volume server responds as to `/healthz`.
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - name: joined
          in: query
          description: Whether a volume server is ready only once a leader has accepted it since its start. Masters ignore this.
          schema: {type: boolean}
        - name: complete
          in: query
          description: Whether a volume server whose disk was replaced is ready only once its volumes are repaired, restored or forgotten.
          schema: {type: boolean}
      responses:
        "200": {description: The server is ready.}
        "503": {description: The server is not ready. A master gives the reason in `NotReady` of `/cluster/status`.}

  /cluster/healthz:
    get:
      operationId: checkLeader
      tags: [status]
      summary: Check that a master knows a leader
      x-permission: {master: anyone}
      responses:
        "200": {description: A leader is known.}
        "503": {description: No leader is known.}

  /cluster/report:
    get:
      operationId: getClusterReport
      tags: [status]
      summary: Get the health report
      description: >-
        `weed status` prints this report. A follower forwards the request to the leader. A master that knows no leader reports
        that as a trouble, without volumes and volume servers. Each request goes through all volumes.
      x-permission: {master: anyone}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The report.
          content: {application/json: {schema: {$ref: "#/components/schemas/ClusterReport"}}}
        "503":
          description: The leader has not responded to this follower.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  /cluster/status:
    get:
      operationId: getRaftStatus
      tags: [status]
      summary: Get a master's Raft status
      x-permission: {master: anyone}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: This master's view.
          content: {application/json: {schema: {$ref: "#/components/schemas/RaftStatus"}}}

  /dir/status:
    x-any-method: true
    get:
      operationId: getTopology
      tags: [status]
      summary: List data centers, racks, servers and layouts
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: >-
            The topology. From 256 KiB on, the response is chunked. It ends early, with unterminated JSON, if the leader changes,
            the client stalls, or 30 minutes pass.
          content: {application/json: {schema: {$ref: "#/components/schemas/TopologyStatus"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/NoListing"}

  /status:
    x-any-method: true
    get:
      operationId: getServerStatus
      tags: [status]
      summary: List a volume server's disks and volumes
      x-permission: {volume: anyone}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The status., content: {application/json: {schema: {$ref: "#/components/schemas/ServerStatus"}}}}

  /stats/counter:
    x-any-method: true
    get:
      operationId: getCounters
      tags: [status]
      summary: Count the requests since the start
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The counters., content: {application/json: {schema: {$ref: "#/components/schemas/CounterStats"}}}}

  /stats/memory:
    x-any-method: true
    get:
      operationId: getMemory
      tags: [status]
      summary: Get memory use
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The figures, in bytes.
          content: {application/json: {schema: {$ref: "#/components/schemas/MemoryStats"}}}

  /stats/disk:
    x-any-method: true
    get:
      operationId: getDiskSpace
      tags: [status]
      summary: Get disk space
      x-permission: {volume: anyone}
      servers: [{url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The space of each directory's file system, in bytes.
          content: {application/json: {schema: {$ref: "#/components/schemas/DiskStats"}}}

  /stats/tls:
    x-any-method: true
    get:
      operationId: getTls
      tags: [status]
      summary: Get the state of TLS
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The mode and the endpoints that have TLS.
          content: {application/json: {schema: {$ref: "#/components/schemas/TlsStats"}}}

  /vol/status:
    x-any-method: true
    get:
      operationId: listVolumes
      tags: [volumes]
      summary: List the volumes of every server
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: >-
            The volumes. From 256 KiB on, the response is chunked. It ends early, with unterminated JSON, if the leader changes,
            the client stalls, or 30 minutes pass.
          content: {application/json: {schema: {$ref: "#/components/schemas/VolumeListing"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/NoListing"}

  /vol/replicas:
    get:
      operationId: listReplicas
      tags: [volumes]
      summary: List volumes with their replicas and health
      description: Lost volumes are included.
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/onlyVolume"
        - {name: node, in: query, description: Selects the volumes with a replica or shard on this host:port., schema: {type: string}}
        - {name: objects, in: query, description: "Adds `usedEncodings`, `retiredEncodings` and `resumableEncoding`.", schema: {type: boolean}}
        - name: encoded
          in: query
          description: >-
            Selects the volumes with encodings or shards. Only this listing has the volumes that consist of shards alone; their
            replication, time to live, stage and mode have no meaning.
          schema: {type: boolean}
        - name: issue
          in: query
          description: Selects the volumes with one of these comma-separated `Issue` values.
          schema: {type: string}
        - {name: from, in: query, description: The `next` of the previous page., schema: {$ref: "#/components/schemas/VolumeId"}}
        - name: limit
          in: query
          description: The size of the page. The default and the most is 10,000.
          schema: {type: integer, format: int64, minimum: 1}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: >-
            One page. From 256 KiB on, the response is chunked. It ends early, with unterminated JSON, if the leader changes, the
            client stalls, or 30 minutes pass.
          content: {application/json: {schema: {$ref: "#/components/schemas/ReplicaListing"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/NoListing"}

  /vol/lookup:
    x-any-method: true
    get:
      operationId: lookupVolumes
      tags: [volumes]
      summary: Find the servers of several volumes
      x-permission: {master: admin}
      parameters:
        - {name: volumeId, in: query, description: Volume ids or file ids., schema: {type: array, items: {type: string}}}
        - $ref: "#/components/parameters/onlyCollection"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: A result for each volume.
          content: {application/json: {schema: {$ref: "#/components/schemas/Lookups"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/grow:
    x-any-method: true
    post:
      operationId: growVolumes
      tags: [volumes]
      summary: Create empty volumes
      x-permission: {master: admin}
      parameters:
        - name: count
          in: query
          required: true
          description: The number of volumes.
          schema: {type: integer, format: int64, minimum: 0, maximum: 4294967295}
        - $ref: "#/components/parameters/collection"
        - $ref: "#/components/parameters/replication"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/disk"
        - $ref: "#/components/parameters/dataCenter"
        - $ref: "#/components/parameters/rack"
        - $ref: "#/components/parameters/dataNode"
        - $ref: "#/components/parameters/preallocate"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The volumes exist., content: {application/json: {schema: {$ref: "#/components/schemas/Growth"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: A parameter is invalid, or the volumes could not all be created.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/vacuum:
    x-any-method: true
    post:
      operationId: vacuumVolumes
      tags: [volumes]
      summary: Reclaim the space of deleted files
      description: Deleted files cannot be restored afterwards.
      x-permission: {master: admin}
      parameters:
        - name: garbageThreshold
          in: query
          description: >-
            The share of garbage, from 0 to 1, above which a volume is vacuumed. The default is the master's `-garbageThreshold`.
          schema: {type: number}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The vacuum has ended.
          content: {application/json: {schema: {$ref: "#/components/schemas/TopologyStatus"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The threshold is not a number.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503":
          description: >-
            There is no leader, or the named volumes were skipped because their servers stayed busy with another vacuum for 10
            minutes.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  /vol/accept:
    x-any-method: true
    post:
      operationId: acceptVolume
      tags: [volumes]
      summary: Continue without the missing replicas of a volume
      description: Changes that only the missing replicas have are no longer served.
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/volumeId"
        - $ref: "#/components/parameters/onlyCollection"
        - name: node
          in: query
          description: The server whose stale replica is to be used if no current one is connected.
          schema: {type: string}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The volume's servers., content: {application/json: {schema: {$ref: "#/components/schemas/Lookups"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: No replica is missing, the volume is unknown, or the job failed.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/placement:
    get:
      operationId: planPlacement
      tags: [volumes]
      summary: Find servers for a new volume
      description: Nothing is created.
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/collection"
        - $ref: "#/components/parameters/replication"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/disk"
        - $ref: "#/components/parameters/dataCenter"
        - $ref: "#/components/parameters/rack"
        - $ref: "#/components/parameters/dataNode"
        - name: size
          in: query
          description: The bytes that each server must have free.
          schema: {type: integer, format: int64, minimum: 0}
        - {name: exclude, in: query, description: "The servers to leave out, separated by commas.", schema: {type: string}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: One server for each replica.
          content: {application/json: {schema: {$ref: "#/components/schemas/Placement"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/ids:
    get:
      operationId: getIds
      tags: [volumes]
      summary: Get the largest ids that may have been issued
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The ids., content: {application/json: {schema: {$ref: "#/components/schemas/Ids"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: raiseIds
      tags: [volumes]
      summary: Reserve all ids up to the given ones
      description: "`weed restore` uses this route. It cannot be undone."
      x-permission: {master: admin}
      parameters:
        - name: maxVolumeId
          in: query
          description: The largest volume id to reserve.
          schema: {type: integer, format: int64, minimum: 0, maximum: 4293918719}
        - name: maxFileKey
          in: query
          description: The largest file key to reserve, below 2^63.
          schema: {type: integer, format: int64, minimum: 0}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The ids afterwards., content: {application/json: {schema: {$ref: "#/components/schemas/Ids"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/directories:
    get:
      operationId: getDirectoryRecords
      tags: [volumes]
      summary: Get the catalog's records of a server's directories
      description: Each master answers from its own catalog.
      x-permission: {master: admin}
      parameters:
        - {name: node, in: query, description: The volume server's host:port., schema: {type: string}}
        - {name: settled, in: query, description: Asks for 503 in place of an empty answer that may be premature., schema: {type: boolean}}
      responses:
        "200":
          description: The directory records, as the manual's on-disk format describes them.
          content: {text/plain: {schema: {type: string}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {description: "With `settled`: this master has no records, and knows no leader."}

  /vol/server/forget:
    post:
      operationId: forgetServer
      tags: [volumes]
      summary: Stop reporting a server that will not return
      x-permission: {master: admin}
      parameters:
        - name: node
          in: query
          required: true
          description: The `address` of an entry in `absentServers` or `gatewayServers`.
          schema: {type: string}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The server is forgotten.
          content: {application/json: {schema: {$ref: "#/components/schemas/ForgottenServer"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The server is not absent, or a volume still misses it.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/backup:
    post:
      operationId: reportBackup
      tags: [volumes]
      summary: Record the result of a backup that has just ended
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/backupDirectory"
        - $ref: "#/components/parameters/backupVolumes"
        - $ref: "#/components/parameters/backupCollection"
        - {name: run, in: query, required: true, description: A random text. A repeated report counts once., schema: {type: string}}
        - {name: host, in: query, description: The machine that made the backup., schema: {type: string}}
        - {name: seconds, in: query, description: How long the run took., schema: {type: integer, format: int64, minimum: 0}}
        - {name: maxVolumeId, in: query, description: The largest id of a volume in the backup., schema: {type: integer, format: int64, minimum: 0}}
        - {name: error, in: query, description: Why the run was not complete. The first 400 characters are kept., schema: {type: string}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The result is stored.
          content: {application/json: {schema: {$ref: "#/components/schemas/BackupDirectory"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The masters have no room for another schedule.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/backup/forget:
    post:
      operationId: forgetBackup
      tags: [volumes]
      summary: Stop reporting a backup
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/backupDirectory"
        - $ref: "#/components/parameters/backupVolumes"
        - $ref: "#/components/parameters/backupCollection"
        - {name: host, in: query, description: The machine whose backup is meant. The default is all., schema: {type: string}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The backup is forgotten.
          content: {application/json: {schema: {$ref: "#/components/schemas/BackupDirectory"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: No such backup is known.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /collection/info:
    x-any-method: true
    get:
      operationId: getCollection
      tags: [volumes]
      summary: Get the totals of a collection
      x-permission: {master: admin}
      parameters:
        - {name: collection, in: query, required: true, description: The collection., schema: {type: string}}
        - {name: detail, in: query, description: Returns an array with the totals of each layout., schema: {type: boolean}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The totals.
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/CollectionInfo"
                  - {type: array, items: {$ref: "#/components/schemas/CollectionInfo"}}
        "400":
          description: The collection is not given or does not exist.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /col/delete:
    x-any-method: true
    post:
      operationId: deleteCollection
      tags: [volumes]
      summary: Delete a collection with all its files
      description: A disconnected server's replicas are deleted when it returns.
      x-permission: {master: admin}
      parameters:
        - {name: collection, in: query, required: true, description: The collection., schema: {type: string}}
      responses:
        "204": {description: The collection is deleted.}
        "400":
          description: The collection is not given or does not exist.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "500":
          description: A volume could not be deleted.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /col/rules:
    get:
      operationId: listRules
      tags: [volumes]
      summary: List the rules of collections, with their use of quotas and the steps that are due
      x-permission: {master: admin}
      parameters:
        - name: collection
          in: query
          description: Only the rule with this name or pattern, or else the one that applies to this collection.
          schema: {type: string}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The rules, sorted by name.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RuleList"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /col/rule:
    post:
      operationId: changeRule
      tags: [volumes]
      summary: Change the rule of a collection
      description: Only the named fields change, and the value `none` removes one. Unknown parameters are refused.
      x-permission: {master: admin}
      parameters:
        - name: collection
          in: query
          required: true
          description: The collection, which is empty for the default one, or a prefix followed by `*`.
          schema: {type: string}
        - {name: replication, in: query, description: "The default replication, such as `001`.", schema: {type: string}}
        - {name: ttl, in: query, description: "The default TTL, such as `30d`. Refused for patterns and the default collection.", schema: {type: string}}
        - {name: disk, in: query, description: The default disk type., schema: {type: string}}
        - {name: quota, in: query, description: "The size at which assigns are refused, such as `2TB` or `500GiB`.", schema: {type: string}}
        - {name: moveAfter, in: query, description: "The age at which volumes move, such as `7d`.", schema: {type: string}}
        - {name: moveTo, in: query, description: The disk type to which they move., schema: {type: string}}
        - {name: writableVolumes, in: query, description: "The number of volumes that take uploads, from 1 to 1000.", schema: {type: string}}
        - {name: tierAfter, in: query, description: The age at which volumes move to the object store., schema: {type: string}}
        - {name: encodeAfter, in: query, description: "The age at which volumes are erasure-coded, or `never`.", schema: {type: string}}
        - {name: shards, in: query, description: "The data and parity shards, such as `4+2`.", schema: {type: string}}
        - {name: clear, in: query, description: Whether to remove all fields that are not named., schema: {type: boolean}}
        - {name: force, in: query, description: Whether to accept a replication or disk type that lacks servers., schema: {type: boolean}}
        - {name: dryRun, in: query, description: Whether only to report the result., schema: {type: boolean}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The rule afterwards, which has no fields if it was removed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RuleResponse"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/job:
    post:
      operationId: startJob
      tags: [jobs]
      summary: Start a job on a volume
      description: |-
        | `kind` | Parameters | Effect |
        |---|---|---|
        | `repair` | | Adds one missing replica, or all missing shards and thin replicas, without the repair delay. |
        | `replication` | `replication` | Changes the setting and deletes surplus replicas. Further jobs add and move replicas. |
        | `migrate` | `disk` | Moves every replica to that disk type. The job has the kind `move`. |
        | `remove` | `node`, optional `force` | Deletes one replica. |
        | `delete` | | Deletes the volume; on disconnected servers when they return. |
        | `merge` | Optional `node` | Makes the replicas equal: each file's later change wins. `node` adds an unlisted replica's files. |
        | `accept` | Optional `node` | As `/vol/accept`. |
        | `degrade` | | Lets the last working disk of `-eachDisk` take writes alone. A missing replica needs `accept` first. |
        | `discard` | `node` | Deletes a replica that its server cannot open and the catalog does not list. |
        | `forget` | | Gives up a volume that has no current replica. It is served again if its files return. |
        | `encode` | Optional `shards`, `force`, `dryRun` | Erasure-codes the volume, changes its ratio, or converts SeaweedFS's shards. |
        | `tier` | Optional `dryRun` | Moves the volume's files to the object store. |
        | `decode` | Optional `force`, `dryRun` | Turns objects or shards, also SeaweedFS's, into full replicas. |
        | `verifyShards` | | Has every shard read from its disk. Damaged ones are listed in the job, and rebuilt afterwards. |
        | `discardShards` | Optional `dryRun` | Deletes the shards that the catalog does not list and no connected replica uses. |
        | `discardUpload` | | Gives up resuming an unfinished upload, so that its objects may be pruned. |
      x-permission: {master: admin}
      parameters:
        - name: kind
          in: query
          required: true
          description: The job.
          schema:
            type: string
            enum: [repair, replication, migrate, remove, delete, merge, accept, discard, forget, encode, tier, decode, verifyShards, discardShards,
                   discardUpload, degrade]
        - $ref: "#/components/parameters/volumeId"
        - {name: node, in: query, description: The server of the replica., schema: {type: string}}
        - {name: disk, in: query, description: The new disk type., schema: {type: string}}
        - {name: replication, in: query, description: The new setting., schema: {$ref: "#/components/schemas/Replication"}}
        - name: force
          in: query
          description: >-
            `remove` does not verify that the other replicas have all files and deletes. A conversion goes on without missing
            shards, and `decode` without members or with unreadable files; that can lose files and bring back deleted ones.
          schema: {type: boolean}
        - name: survive
          in: query
          description: For `encode`, the loss to survive. It also applies to an encoded volume. The default is the present one.
          schema: {$ref: "#/components/schemas/FailureDomain"}
        - name: shards
          in: query
          description: The default is the volume's present ratio, or else the master's `-encodeShards`.
          schema: {$ref: "#/components/schemas/ShardRatio"}
        - {name: dryRun, in: query, description: Only plans the job., schema: {type: boolean}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The plan of a dry run.
          content: {application/json: {schema: {$ref: "#/components/schemas/JobResponse"}}}
        "202":
          description: The job runs in the background.
          content: {application/json: {schema: {$ref: "#/components/schemas/JobResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/plan:
    get:
      operationId: planJob
      tags: [jobs]
      summary: Plan a job without starting it
      description: |-
        Takes the kinds and parameters of `/vol/job`, and these. A refusal is the one that the job would get now.

        | `kind` | Parameters | Question |
        |---|---|---|
        | `move` | Optional `source`, `target` | As `/vol/move`. |
        | `drain` | `node`, optional `directory` | Could a drain move the shards and the replica from there? |
        | `placement` | `replication` | Are there servers for every replica of this setting? |
        | `forgetServer` | `node`, and no `volumeId` | As `/vol/server/forget`. The response has no `plan`. |
      x-permission: {master: admin}
      parameters:
        - name: kind
          in: query
          required: true
          description: The job.
          schema:
            type: string
            enum: [repair, replication, migrate, remove, delete, merge, accept, discard, forget, encode, tier, decode, verifyShards, discardShards,
                   discardUpload, degrade, move, drain, placement, forgetServer]
        - $ref: "#/components/parameters/onlyVolume"
        - {name: node, in: query, description: The server of the replica., schema: {type: string}}
        - {name: directory, in: query, description: The path of the directory to drain., schema: {type: string}}
        - {name: disk, in: query, description: As for `/vol/job`., schema: {type: string}}
        - {name: source, in: query, description: The server to move from., schema: {type: string}}
        - {name: target, in: query, description: The server to move to., schema: {type: string}}
        - {name: replication, in: query, description: The new setting., schema: {$ref: "#/components/schemas/Replication"}}
        - {name: force, in: query, description: As for `/vol/job`., schema: {type: boolean}}
        - {name: survive, in: query, description: As for `/vol/job`., schema: {$ref: "#/components/schemas/FailureDomain"}}
        - {name: shards, in: query, description: As for `/vol/job`., schema: {$ref: "#/components/schemas/ShardRatio"}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The job would be accepted.
          content: {application/json: {schema: {$ref: "#/components/schemas/JobResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/jobs:
    get:
      operationId: listJobs
      tags: [jobs]
      summary: List jobs
      x-permission: {master: admin}
      parameters:
        - {name: id, in: query, description: Selects one job., schema: {type: integer, format: int64}}
        - {name: active, in: query, description: Leaves out the finished jobs., schema: {type: boolean, default: false}}
        - $ref: "#/components/parameters/onlyVolume"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The running and waiting jobs, and the last 1,000 finished ones.
          content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/job/stop:
    post:
      operationId: stopJob
      tags: [jobs]
      summary: Stop a job
      x-permission: {master: admin}
      parameters:
        - {name: id, in: query, required: true, description: The job., schema: {type: integer, format: int64}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The job is stopping.
          content: {application/json: {schema: {$ref: "#/components/schemas/JobResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The job is unknown, has ended, or is changing the volume's members.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/move:
    post:
      operationId: startMove
      tags: [jobs]
      summary: Move a replica to another server
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/volumeId"
        - name: source
          in: query
          description: The server to move it from. A replicated volume needs this.
          schema: {type: string}
        - name: target
          in: query
          description: The server to move it to. By default the leader chooses.
          schema: {type: string}
        - $ref: "#/components/parameters/pretty"
      responses:
        "202":
          description: The move runs in the background.
          content: {application/json: {schema: {$ref: "#/components/schemas/MoveResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/moves:
    get:
      operationId: listMoves
      tags: [jobs]
      summary: List moves
      x-permission: {master: admin}
      parameters:
        - {name: id, in: query, description: Selects one move., schema: {type: integer, format: int64}}
        - $ref: "#/components/parameters/onlyVolume"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The moves among the jobs.
          content: {application/json: {schema: {$ref: "#/components/schemas/MoveList"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/move/stop:
    post:
      operationId: stopMove
      tags: [jobs]
      summary: Stop a move
      x-permission: {master: admin}
      parameters:
        - {name: id, in: query, required: true, description: The move., schema: {type: integer, format: int64}}
        - $ref: "#/components/parameters/onlyVolume"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The move is stopping.
          content: {application/json: {schema: {$ref: "#/components/schemas/MoveResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406":
          description: The move is unknown, has ended, or is switching over.
          content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/drain:
    post:
      operationId: startDrain
      tags: [jobs]
      summary: Move all volumes off a server or directory
      description: A drain lasts until it is stopped, also under a new leader.
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/node"
        - $ref: "#/components/parameters/directory"
        - $ref: "#/components/parameters/pretty"
      responses:
        "202":
          description: The drain runs in the background.
          content: {application/json: {schema: {$ref: "#/components/schemas/DrainResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/drains:
    get:
      operationId: listDrains
      tags: [jobs]
      summary: List drains
      description: An emptied server or directory is not listed while it is disconnected.
      x-permission: {master: admin}
      parameters:
        - {name: node, in: query, description: Selects one server., schema: {type: string}}
        - {name: directory, in: query, description: Selects one directory of that server., schema: {type: string}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The drains., content: {application/json: {schema: {$ref: "#/components/schemas/DrainList"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/drain/stop:
    post:
      operationId: stopDrain
      tags: [jobs]
      summary: Stop a drain
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/node"
        - $ref: "#/components/parameters/directory"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The server or directory gets volumes again.
          content: {application/json: {schema: {$ref: "#/components/schemas/DrainResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/replication:
    get:
      operationId: getReplication
      tags: [jobs]
      summary: Show the cluster's default replication
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The default., content: {application/json: {schema: {$ref: "#/components/schemas/DefaultReplication"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: chooseReplication
      tags: [jobs]
      summary: Choose the cluster's default replication
      description: >-
        Volumes that have one copy by default get it too, in the background. The choice is refused if it lacks servers, if a master's
        `-defaultReplication` differs, and until all masters are upgraded.
      x-permission: {master: admin}
      parameters:
        - {name: replication, in: query, required: true, description: Three digits., schema: {$ref: "#/components/schemas/Replication"}}
        - {name: dryRun, in: query, description: Whether only to report the result., schema: {type: boolean}}
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The new default., content: {application/json: {schema: {$ref: "#/components/schemas/DefaultReplication"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "406": {$ref: "#/components/responses/Refused"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /vol/balance:
    get:
      operationId: getBalance
      tags: [jobs]
      summary: Show how evenly the servers are filled
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200": {description: The state., content: {application/json: {schema: {$ref: "#/components/schemas/BalanceResponse"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: startBalance
      tags: [jobs]
      summary: Start balancing now
      x-permission: {master: admin}
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "202":
          description: Balancing runs in the background.
          content: {application/json: {schema: {$ref: "#/components/schemas/BalanceResponse"}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/NeedsAdmin"}
        "503": {$ref: "#/components/responses/Unavailable"}

  /:
    get:
      operationId: getLeaderPage
      tags: [pages]
      summary: Show the leader's status page
      description: Without a leader, a master shows its own page.
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/sort"
        - $ref: "#/components/parameters/from"
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "302":
          description: A volume server redirects clients that accept `text/html` to its page.
          headers: {Location: {$ref: "#/components/headers/Location"}}
        "400": {description: A volume server refuses other clients.}
        "503": {$ref: "#/components/responses/Unavailable"}

  /ui/index.html:
    x-any-method: true
    get:
      operationId: getOwnPage
      tags: [pages]
      summary: Show this server's status page
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      parameters:
        - $ref: "#/components/parameters/q"
        - $ref: "#/components/parameters/sort"
        - $ref: "#/components/parameters/from"
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "404":
          description: The volume server requires write tokens, and `access.ui` is not set.
          content: {text/plain: {schema: {type: string}}}

  /favicon.ico:
    x-any-method: true
    get:
      operationId: getIcon
      tags: [pages]
      summary: Get the icon of the pages
      x-permission: {master: anyone, volume: anyone}
      servers: [{url: http://127.0.0.1:9333}, {url: http://127.0.0.1:8080}]
      responses:
        "200": {description: "The icon, as `image/svg+xml`."}

  /ui/volume:
    get:
      operationId: getVolumePage
      tags: [pages]
      summary: Show a volume's settings, problems, replicas and jobs
      x-permission: {master: anyone}
      parameters:
        - {name: id, in: query, required: true, description: The volume., schema: {$ref: "#/components/schemas/VolumeId"}}
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "400": {description: The id is invalid., content: {text/html: {schema: {type: string}}}}
        "404": {description: The volume is unknown., content: {text/html: {schema: {type: string}}}}
        "503":
          description: There is no leader, or a new leader has not heard of the volume yet. The body is a page or an `Error`.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}

  /ui/file:
    get:
      operationId: getFilePage
      tags: [pages]
      summary: Show which replicas have a file intact
      description: >-
        Each replica reads the file and verifies its checksum, within 10 s. A wrong cookie counts as a missing file.
        The page also has the name, type and size, and a link with any read token.
        The chunks of a chunked file are not checked. `-disableHttp` turns this page off.
      x-permission: {master: admin}
      parameters:
        - {name: fid, in: query, required: true, description: The file., schema: {$ref: "#/components/schemas/FileId"}}
      responses:
        "200": {description: "The page, also if no replica has the file.", content: {text/html: {schema: {type: string}}}}
        "400": {description: The file id is invalid., content: {text/html: {schema: {type: string}}}}
        "401":
          description: The caller is not admitted.
          headers: {X-Weed-Refusal: {$ref: "#/components/headers/X-Weed-Refusal"}}
          content: {text/html: {schema: {type: string}}}
        "404": {description: The volume is unknown., content: {text/html: {schema: {type: string}}}}
        "503":
          description: >-
            There is no leader, a new leader has not heard of the volume yet, or 4 lookups are running. The body is a page or an
            `Error`.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}

  /ui/bucket:
    get:
      operationId: getBucketPage
      tags: [pages]
      summary: Show 100 names of a bucket
      description: Names that have a `/` after the prefix are combined into one link. `-disableHttp` turns this page off.
      x-permission: {master: admin}
      parameters:
        - {name: bucket, in: query, required: true, description: The bucket., schema: {type: string}}
        - {name: prefix, in: query, description: "What the names begin with, of up to 1,024 bytes.", schema: {type: string}}
        - {name: after, in: query, description: "The name after which the page begins, of up to 1,024 bytes.", schema: {type: string}}
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
        "400": {description: A parameter is invalid., content: {text/html: {schema: {type: string}}}}
        "401":
          description: The caller is not admitted.
          headers: {X-Weed-Refusal: {$ref: "#/components/headers/X-Weed-Refusal"}}
          content: {text/html: {schema: {type: string}}}
        "404": {description: The bucket does not exist., content: {text/html: {schema: {type: string}}}}
        "503":
          description: There is no leader, or no server has listed the names within 5 s. The body is a page or an `Error`.
          headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}

components:
  securitySchemes:
    bearerToken:
      type: http
      scheme: bearer
      bearerFormat: JWT
      description: >-
        A token for one file, from the `Authorization` header of `assign` or `lookup`. By default, write tokens last 10 s and read
        tokens 60 s. An application that has the key can sign its own with HS256, HS384 or HS512, the claim `fid`, and optionally
        `exp`, `nbf` and `weed_count`. Without the last, it covers `fid_1` and all further suffixes. A token has at most 8 KiB. With `weed_upload` in place of `fid`, it only uploads a new file, within the
        optional `weed_max_bytes` and the array `weed_types`.
    queryToken: {type: apiKey, in: query, name: jwt, description: The same token. It takes precedence over the header.}
    cookieToken: {type: apiKey, in: cookie, name: AT, description: The same token. It counts only without the other two.}

  parameters:
    fid:
      name: fid
      in: path
      required: true
      description: The file id. An extension may follow it, as in `3,01637037d6.jpg`.
      schema: {$ref: "#/components/schemas/FileId"}
    volume:
      name: volume
      in: path
      required: true
      description: The part of the file id before the comma.
      schema: {$ref: "#/components/schemas/VolumeId"}
    key:
      name: key
      in: path
      required: true
      description: The part of the file id after the comma.
      schema: {$ref: "#/components/schemas/FileKey"}
    name:
      name: name
      in: path
      required: true
      description: The file name for `Content-Disposition`, in place of the stored one.
      schema: {type: string}
    backupDirectory: {name: directory, in: query, required: true, description: The absolute path of the backup., schema: {type: string}}
    backupVolumes: {name: volumes, in: query, description: "The ids to which the backup is limited, such as `3,5-7`.", schema: {type: string}}
    backupCollection: {name: collection, in: query, description: The collection to which the backup is limited., schema: {type: string}}
    pretty: {name: pretty, in: query, description: Any value but the empty one indents the JSON., schema: {type: string}}
    count:
      name: count
      in: query
      description: >-
        The number of file ids to reserve. With 5, they are `fid` and `fid_1` to `fid_4`. The default is 1, and 0 means 1.
      schema: {type: integer, format: int64, minimum: 0, maximum: 1000000}
    collection:
      name: collection
      in: query
      description: >-
        The collection. Its name has at most 200 bytes of UTF-8 without slashes, backslashes or control characters, and does not
        start with a dot.
      schema: {type: string}
    replication:
      name: replication
      in: query
      description: The replication setting. The default comes from the collection's rule, or else is the cluster's.
      schema: {$ref: "#/components/schemas/Replication"}
    ttl:
      name: ttl
      in: query
      description: The time to live. A file's must not exceed that of its volume, which the assign selects. There, `0` overrides the collection's rule.
      schema: {$ref: "#/components/schemas/TimeToLive"}
    disk: {name: disk, in: query, description: "The disk type, in any case. The default comes from the collection's rule, or else is `hdd`.", schema: {type: string}}
    dataCenter: {name: dataCenter, in: query, description: The data center of one replica., schema: {type: string}}
    rack: {name: rack, in: query, description: The rack of one replica., schema: {type: string}}
    dataNode: {name: dataNode, in: query, description: "The volume server of one replica, as host:port.", schema: {type: string}}
    writableVolumeCount:
      name: writableVolumeCount
      in: query
      description: How many volumes to create if none is writable. More than 100 count as 100.
      schema: {type: integer, format: int64, minimum: 0}
    dataSize:
      name: dataSize
      in: query
      description: The expected size of the file in bytes.
      schema: {type: integer, format: int64, minimum: 0}
    preallocate:
      name: preallocate
      in: query
      description: The bytes of disk space to reserve for each new volume.
      schema: {type: integer, format: int64, minimum: 0}
    memoryMapMaxSizeMb:
      name: memoryMapMaxSizeMb
      in: query
      description: Accepted for SeaweedFS clients. It has no effect.
      schema: {type: integer, format: int64, minimum: 0}
    volumeId:
      name: volumeId
      in: query
      required: true
      description: The volume.
      schema: {$ref: "#/components/schemas/VolumeId"}
    node:
      name: node
      in: query
      required: true
      description: "The volume server: its host:port, public address or id."
      schema: {type: string}
    directory:
      name: directory
      in: query
      description: The path of one data directory. The default is the whole server.
      schema: {type: string}
    ts:
      name: ts
      in: query
      description: The modification time in Unix seconds. The default is now.
      schema: {type: integer, format: int64, minimum: 0}
    fsync: {name: fsync, in: query, description: Waits for the disk in every `-sync` mode., schema: {type: boolean}}
    type:
      name: type
      in: query
      description: >-
        For servers only. An upload then changes only this replica and puts the volume into compatibility mode. A delete changes
        only this replica unless the volume uses epochs.
      schema: {type: string, enum: [replicate]}
    dl: {name: dl, in: query, description: "Sets `Content-Disposition: attachment`.", schema: {type: boolean}}
    readDeleted:
      name: readDeleted
      in: query
      description: >-
        Reads a deleted file, until its volume is vacuumed. Without `-readDeleted=anyone`, it is ignored on `-port.public` and for
        callers who may not write.
      schema: {type: boolean}
    proxied:
      name: proxied
      in: query
      description: >-
        Reads from the local disk only. The status is 503 if the volume is on other servers, or another replica is known to be
        more current.
      schema: {type: boolean}
    width:
      name: width
      in: query
      description: >-
        Resizes a JPEG, PNG, GIF or WebP image to this width in pixels. The extension in the URL, or else that of the stored name,
        selects the output format. Without libvips the stored bytes are sent.
      schema: {type: integer, format: int64}
    height:
      name: height
      in: query
      description: Resizes an image to this height in pixels. With only one side given, the aspect ratio is kept.
      schema: {type: integer, format: int64}
    mode:
      name: mode
      in: query
      description: >-
        `fit` scales the image to lie inside the box, and `fill` to cover it. Without a mode, unequal sides stretch the image.
      schema: {type: string, enum: [fit, fill]}
    crop_x1:
      name: crop_x1
      in: query
      description: >-
        The left edge of a region that is cut out before resizing. The region is ignored unless it lies inside the image.
      schema: {type: integer, format: int64}
    crop_y1: {name: crop_y1, in: query, description: The top edge of the region., schema: {type: integer, format: int64}}
    crop_x2: {name: crop_x2, in: query, description: The right edge of the region., schema: {type: integer, format: int64}}
    crop_y2: {name: crop_y2, in: query, description: The bottom edge of the region., schema: {type: integer, format: int64}}
    Range:
      name: Range
      in: header
      description: >-
        One or more ranges of the bytes as sent, such as `bytes=0-99`. The whole file is sent for other units, more than 128
        ranges, or ranges that together exceed the file.
      schema: {type: string}
    If-Range:
      name: If-Range
      in: header
      description: >-
        The whole file is sent unless this ETag matches or this date equals `Last-Modified`. The ETag also selects the encoding.
      schema: {type: string}
    If-Match:
      name: If-Match
      in: header
      description: Gives 412 unless one of these quoted ETags matches.
      schema: {type: string}
    If-None-Match:
      name: If-None-Match
      in: header
      description: If one of these quoted ETags matches, a read gives 304 and a change 412. With `*`, an upload only creates.
      schema: {type: string}
    If-Modified-Since:
      name: If-Modified-Since
      in: header
      description: Gives 304 unless the file changed after this HTTP date. `If-None-Match` takes precedence.
      schema: {type: string}
    If-Unmodified-Since:
      name: If-Unmodified-Since
      in: header
      description: Gives 412 if the file changed after this HTTP date. `If-Match` takes precedence.
      schema: {type: string}
    Accept-Encoding:
      name: Accept-Encoding
      in: header
      description: A file that is stored as gzip is sent as gzip if this header allows it, and is decompressed otherwise.
      schema: {type: string}
    Content-Disposition:
      name: Content-Disposition
      in: header
      description: Names the file of a raw body, as in `inline; filename="a.txt"`.
      schema: {type: string}
    Content-Encoding:
      name: Content-Encoding
      in: header
      description: >-
        The encoding of a raw body, which is stored as it is. Reads decompress `gzip` and `x-gzip` where necessary, and return any
        other value.
      schema: {type: string}
    Content-MD5:
      name: Content-MD5
      in: header
      description: The MD5 of the file in Base64. A mismatch gives 400.
      schema: {type: string}
    Content-Range:
      name: Content-Range
      in: header
      description: Gives 400 unless it covers the whole file.
      schema: {type: string}
    Seaweed-Cache-Control:
      name: Seaweed-Cache-Control
      in: header
      description: >-
        Reads return this value as `Cache-Control`. In the same way, any header `Seaweed-Name` is stored and returned as `Name`.
      schema: {type: string}
    q:
      name: q
      in: query
      description: >-
        The search text of the volume table. Other tables take `q`, `sort` and `from` with a prefix, as the page's links show.
      schema: {type: string}
    sort:
      name: sort
      in: query
      description: The column by which the table is sorted. A leading `-` reverses the order.
      schema: {type: string}
    from: {name: from, in: query, description: The table's first row., schema: {type: integer, format: int64, minimum: 0}}
    response-content-type:
      name: response-content-type
      in: query
      description: Overrides the response header `Content-Type`.
      schema: {type: string}
    response-content-disposition:
      name: response-content-disposition
      in: query
      description: Overrides the response header `Content-Disposition`.
      schema: {type: string}
    response-content-encoding:
      name: response-content-encoding
      in: query
      description: Overrides the response header `Content-Encoding`.
      schema: {type: string}
    response-content-language:
      name: response-content-language
      in: query
      description: Overrides the response header `Content-Language`.
      schema: {type: string}
    response-cache-control:
      name: response-cache-control
      in: query
      description: Overrides the response header `Cache-Control`.
      schema: {type: string}
    response-expires:
      name: response-expires
      in: query
      description: Overrides the response header `Expires`.
      schema: {type: string}
    isManifest:
      name: cm
      in: query
      description: Marks the file as a `ChunkManifest`. Only admitted callers may upload one.
      schema: {type: boolean}
    assemble:
      name: cm
      in: query
      description: With `false`, returns a chunk manifest itself instead of the file that it describes.
      schema: {type: boolean}
    onlyVolume: {name: volumeId, in: query, description: Selects one volume., schema: {$ref: "#/components/schemas/VolumeId"}}
    onlyCollection:
      name: collection
      in: query
      description: Finds the volume only if it is in this collection.
      schema: {type: string}

  headers:
    Authorization: {description: "`Bearer ` and a token for this file, if the master has a signing key.", schema: {type: string}}
    Retry-After: {description: The seconds to wait before another attempt., schema: {type: integer, format: int64}}
    Location: {description: The target of the redirect., schema: {type: string}}
    X-Weed-Refusal:
      description: The reason and the setting that would admit the caller, if there is a white list.
      schema: {type: string}
    Etag:
      description: >-
        The CRC-32C of the stored bytes, such as `"c99465aa"`. The tag of a gzip response ends in `-gz`, and that of a resized
        image in a second checksum.
      schema: {type: string}
    Content-Md5: {description: The MD5 of the file in Base64., schema: {type: string}}
    Last-Modified: {description: The modification time., schema: {type: string}}
    Content-Disposition: {description: "`inline` or `attachment`, and the file name.", schema: {type: string}}
    Content-Encoding: {description: The encoding of the body., schema: {type: string}}
    Content-Range: {description: "The range that is sent, and the size of the file.", schema: {type: string}}
    Vary: {description: "`Accept-Encoding` for a file that is stored as gzip.", schema: {type: string}}
    X-File-Store: {description: "`chunked` for a file that is assembled from chunks.", schema: {type: string}}
    Access-Control-Allow-Methods: {description: The methods of this port., schema: {type: string}}
    Access-Control-Allow-Headers: {description: "`*`, and `Authorization` if it is requested.", schema: {type: string}}

  requestBodies:
    Form: {required: true, content: {multipart/form-data: {schema: {$ref: "#/components/schemas/UploadForm"}}}}
    Raw: {required: true, content: {application/octet-stream: {schema: {type: string, format: binary}}}}

  responses:
    Invalid:
      description: A parameter or the form is invalid, or a named server is not connected.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Refused:
      description: The request cannot be carried out in the present state of the cluster.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Unavailable:
      description: There is no leader, or the leader still waits for heartbeats, is busy, or has 10,000 queued jobs. Try again.
      headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    NeedsAdmin:
      description: The caller is not admitted. The body is empty if there is a white list, and an `Error` otherwise.
      headers: {X-Weed-Refusal: {$ref: "#/components/headers/X-Weed-Refusal"}}
    NeedsWrite:
      description: >-
        The caller is not admitted, or has no valid write token. The body is empty if a white list refuses the caller, and an
        `Error` otherwise.
      headers: {X-Weed-Refusal: {$ref: "#/components/headers/X-Weed-Refusal"}}
    NeedsRead: {description: "The server has a read key, and the request has no valid read token. The body is an `Error`."}
    Uploaded:
      description: Every member of the volume has stored the file.
      headers: {Etag: {$ref: "#/components/headers/Etag"}, Content-Md5: {$ref: "#/components/headers/Content-Md5"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Upload"}}}
    InvalidUpload:
      description: >-
        The file id is invalid or zero, a POST has neither type nor body, the MD5 differs, the file is too large or partial, or
        `ttl` is invalid or longer than the volume's. Or the form is malformed, its file contains the boundary or has a transfer
        encoding, or its name has an unsupported character set.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    BeyondToken:
      description: The token does not allow a file of this size (413), or of this type or encoding (415).
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    UploadTimedOut:
      description: The body made no progress for 30 s.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    ConditionFailed:
      description: A condition failed, or a limited token met a file that was already written. Nothing was changed.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    UploadFailed:
      description: >-
        The key exists with another cookie; the volume is unknown, read-only or has too few replicas; or a replica or disk failed.
        The upload may still take effect. Assign another file id.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Busy:
      description: >-
        The volume took no changes for 10 s or is being opened, or the server is overloaded or stopping. The change may still take
        effect. Try again.
      headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Deleted:
      description: The file is deleted on every member.
      content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
    InvalidDelete:
      description: The file id is invalid, or the cookie is wrong.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    NothingDeleted:
      description: The file does not exist, or the master knows no such volume. `size` is 0.
      content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
    DeleteFailed:
      description: A replica or disk failed, or the volume's servers are down. The delete may still take effect.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Content:
      description: The file, with its stored content type and headers. An empty file has neither.
      headers:
        Etag: {$ref: "#/components/headers/Etag"}
        Last-Modified: {$ref: "#/components/headers/Last-Modified"}
        Content-Disposition: {$ref: "#/components/headers/Content-Disposition"}
        Content-Encoding: {$ref: "#/components/headers/Content-Encoding"}
        Vary: {$ref: "#/components/headers/Vary"}
        X-File-Store: {$ref: "#/components/headers/X-File-Store"}
      content:
        application/octet-stream: {schema: {type: string, format: binary}}
        "*/*": {schema: {type: string, format: binary}}
    PartialContent:
      description: The requested range. Several ranges come as `multipart/byteranges`.
      headers: {Etag: {$ref: "#/components/headers/Etag"}, Content-Range: {$ref: "#/components/headers/Content-Range"}}
      content:
        application/octet-stream: {schema: {type: string, format: binary}}
        "*/*": {schema: {type: string, format: binary}}
    OtherServer:
      description: The volume is on another server, and this one has `-readMode=redirect`.
      headers: {Location: {$ref: "#/components/headers/Location"}}
    NotModified:
      description: The client's copy is current. The caching headers are those of a 200.
      headers: {Etag: {$ref: "#/components/headers/Etag"}}
    ToVolumeServer:
      description: A master redirects to the public URL of a replica.
      headers: {Location: {$ref: "#/components/headers/Location"}}
    InvalidFileId: {description: The path is not a file id.}
    NoFile:
      description: >-
        The volume or key is unknown, the cookie is wrong, or the file is deleted or expired. With `-readMode=local`, the volume
        may be on another server. Only a master sends a body, an `Error`.
    ReadConditionFailed: {description: "`If-Match` or `If-Unmodified-Since` failed."}
    InvalidRange:
      description: A range is malformed, or none is satisfiable.
      headers: {Content-Range: {$ref: "#/components/headers/Content-Range"}}
    Damaged:
      description: >-
        The file is damaged and no replica can serve it, a chunk is missing, or no server has the volume while a local directory
        is unusable.
    Unserved: {description: "SeaweedFS has tiered the volume, and no other server can serve it."}
    Unreachable: {description: The servers that have the volume or a chunk cannot be reached.}
    ReadLater:
      description: >-
        The volume or the masters are unavailable, the local replica may be stale, or too many images wait. The file may exist.
        Try again.
      headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
    NotAssigned:
      description: >-
        There is no leader, a server is away or starting, or volumes are being created or could not be created.
        Try again, unless `cause` is `refused`: then the
        known servers cannot satisfy the replication setting.
      headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    NoListing:
      description: >-
        There is no leader, or too many large listings are running. With more than 2,000 replicas, 8 run at once, and 256 more
        wait for up to 20 s.
      headers: {Retry-After: {$ref: "#/components/headers/Retry-After"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}

  schemas:
    FileId:
      type: string
      description: >-
        The volume id, a comma, and the key and the 8-digit cookie in hexadecimal. `_N` adds the decimal N to the key. Either
        case, leading zeros and `%2C` for the comma are accepted.
      example: "3,01637037d6"

    FileKey:
      type: string
      example: "01637037d6"

    VolumeId:
      type: integer
      format: int64
      minimum: 0
      maximum: 4294967295

    Replication:
      type: string
      description: >-
        Three digits, which count the additional replicas in other data centers, in other racks, and on other servers of the same
        rack.
      example: "001"

    TimeToLive:
      type: string
      description: A count and one of the units `m` (the default), `h`, `d`, `w`, `M` and `y`. Empty means no expiry.
      example: "3d"

    Cause:
      type: string
      enum: [busy, refused, notFound, invalid, overloaded, failed, unreachable, stale, cancelled, quota, standby]
      description: Why a request was refused or a job has failed. After `refused`, another attempt does not help.

    Error:
      type: object
      required: [error]
      properties:
        error: {type: string, description: The message for people. Programs should decide by the status.}
        cause: {$ref: "#/components/schemas/Cause"}

    Assignment:
      type: object
      required: [fid, url, publicUrl, count]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        url: {type: string, description: The volume server's host:port inside the cluster.}
        publicUrl: {type: string, description: "Its `-publicUrl`, for clients: host:port or a URL. The default is `url`."}
        count: {type: integer, format: int64, description: The number of reserved file ids.}
        uploadOnly: {type: boolean, description: Confirms that the token has the requested limits.}

    Submission:
      type: object
      required: [fid, fileName, fileUrl, size]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        fileName: {type: string, description: The stored name. A raw body without one is called `submit`.}
        fileUrl: {type: string, description: "The volume server's public address, a slash and the file id."}
        size: {type: integer, format: int64, description: The size in bytes.}
        eTag: {type: string, description: The ETag without quotes.}
        ignoredFields: {type: array, items: {type: string}, description: The names of up to 32 form fields that had no effect.}
        ignoredFiles: {type: array, items: {type: string}, description: The names of up to 32 further files that were not stored.}

    Lookup:
      type: object
      description: Has either `locations` or `error`.
      properties:
        volumeOrFileId: {type: string, description: The volume id as it was sent.}
        volumeId: {type: string, description: "The same, for older SeaweedFS clients."}
        locations: {type: array, items: {$ref: "#/components/schemas/Location"}}
        error: {type: string, description: Why there are no locations.}

    Location:
      type: object
      required: [url, publicUrl, dataCenter]
      properties:
        url: {type: string, description: The volume server's host:port inside the cluster.}
        publicUrl: {type: string, description: "Its `-publicUrl`, for clients: host:port or a URL. The default is `url`."}
        dataCenter: {type: string}
        grpcPort: {type: integer, format: int64}

    UploadForm:
      type: object
      description: >-
        The first part with a file name is stored, or else the first part. The part's name does not matter. The boundary must not
        occur in the file, so use `uploadFile` if your client has a fixed boundary, as those of openapi-python-client do.
      required: [file]
      properties:
        file: {type: string, format: binary}

    Upload:
      type: object
      required: [eTag]
      properties:
        name: {type: string, description: The file name.}
        size: {type: integer, format: int64, description: The size in bytes. It is omitted for an empty file.}
        eTag: {type: string, description: The ETag without quotes.}
        ignoredFields: {type: array, items: {type: string}, description: The names of up to 32 form fields that had no effect.}
        ignoredFiles: {type: array, items: {type: string}, description: The names of up to 32 further files that were not stored.}
        mime: {type: string, description: The content type.}
        contentMd5: {type: string, description: The MD5 of the file in Base64.}

    ChunkManifest:
      type: object
      description: >-
        The JSON content of a file that is uploaded with `cm=true`. It joins up to 1,000,000 files into one of at most 64 TiB.
      required: [chunks]
      properties:
        name: {type: string, description: The file name.}
        mime: {type: string, description: The content type.}
        size: {type: integer, format: int64, description: The total size in bytes.}
        chunks:
          type: array
          items: {$ref: "#/components/schemas/Chunk"}
          description: Chunks must not overlap. Holes before a chunk read as zeros, and the file ends with the last one.

    Chunk:
      type: object
      required: [fid, offset, size]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        offset: {type: integer, format: int64, description: The chunk's position in the whole file.}
        size: {type: integer, format: int64, description: Its size in bytes.}

    Deletion:
      type: object
      required: [size]
      properties:
        size: {type: integer, format: int64, description: "The stored size of the deleted file in bytes, including its metadata."}

    DeleteResults:
      type: object
      required: [Errors, Results]
      properties:
        Errors: {type: array, items: {type: string}, nullable: true, description: Always null.}
        Results: {type: array, items: {$ref: "#/components/schemas/DeleteResult"}}

    DeleteResult:
      type: object
      required: [fid, size]
      properties:
        fid: {type: string, description: The file id as it was sent.}
        size: {type: integer, format: int64, description: The deleted bytes. A master reports a missing file with 0 and no error.}
        error: {type: string, description: Why the delete failed.}

    Undeletion:
      type: object
      required: [fid, status, size, appendedAt, chunks]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        status:
          type: string
          enum: [restored, exists, deleted]
          description: "`deleted` is the result of a dry run for a file that can be restored."
        size: {type: integer, format: int64, description: The stored size in bytes.}
        appendedAt: {type: integer, format: int64, description: "When this version was written, in Unix nanoseconds."}
        chunks: {type: integer, format: int64, description: The number of its chunks that had been deleted.}

    LiveFiles:
      type: object
      required: [files, isIncomplete]
      properties:
        files: {type: array, items: {$ref: "#/components/schemas/LiveFile"}}
        isIncomplete: {type: boolean, description: Whether damage may hide a file.}
        next: {type: string, description: The `from` of the next page. The last page has none.}

    LiveFile:
      type: object
      required: [fid, size, isChunked, isDamaged]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        size: {type: integer, format: int64, description: "The stored size of the data. In shards or objects, it includes the file's metadata."}
        isChunked: {type: boolean, description: Whether the file is a chunk manifest.}
        isDamaged: {type: boolean, description: Whether the file's data is known to be damaged in this replica.}

    DeletedFiles:
      type: object
      required: [files]
      properties:
        files: {type: array, items: {$ref: "#/components/schemas/DeletedFile"}}
        next: {type: string, description: The `from` of the next page. The last page has none.}

    DeletedFile:
      type: object
      required: [fid, size, name, isChunked]
      properties:
        fid: {$ref: "#/components/schemas/FileId"}
        size: {type: integer, format: int64, description: The stored size in bytes.}
        name: {type: string}
        isChunked: {type: boolean, description: Whether the file is a chunk manifest.}
        deleted: {type: integer, format: int64, description: "When it was deleted, in Unix seconds, if that is known."}
        isMisdated: {type: boolean, description: "Present if `deleted` is in the future, because a clock was ahead."}

    ConfirmedClock:
      type: object
      required: [time]
      properties:
        time: {type: integer, format: int64, description: "The confirmed time, in Unix seconds."}

    MirrorStatus:
      type: object
      description: The leader of a site with a mirror reports this, and `weed mirror status -o json` prints it.
      required: [role, generation]
      properties:
        role: {type: string, enum: [none, primary, standby, fenced]}
        generation: {type: integer, description: Each promotion raises it.}
        lagSeconds: {type: number, nullable: true, description: The standby has every change that was acknowledged longer ago. Null until it has all volumes.}
        maxLagSeconds: {type: integer}
        isBehind: {type: boolean, description: The lag is unknown or above `maxLagSeconds`.}
        peer: {type: string, description: "The other site's masters, with commas; absent until they are known."}
        pendingBytes: {type: integer, description: About how many bytes the standby lacks.}
        secondsLeft: {type: integer, description: How long those take at the rate of the last minute; absent while nothing is copied.}
        pendingVolumeCount: {type: integer, description: The number of volumes that are behind. Each list has at most 100.}
        pendingVolumes: {type: array, items: {type: integer}}
        deletedVolumes: {type: array, items: {type: integer}, description: These wait for `-keepDeleted`.}
        disputedVolumes: {type: array, items: {type: integer}}
        damagedVolumes: {type: array, items: {type: integer}}
        disputedFiles: {type: integer, description: The standby keeps these against the primary.}
        damagedFiles: {type: integer, description: The primary cannot read these for the standby.}
        problems: {type: array, items: {$ref: "#/components/schemas/MirrorProblem"}}

    MirrorProblem:
      type: object
      properties:
        kind: {type: string, enum: [noProcess, unreachable, otherCluster, noRoom, unavailable]}
        text: {type: string}

    ClusterReport:
      type: object
      description: The fields from `volumes` on come from the leader only.
      required: [isLeader, topologyId, version, troubles, masters]
      properties:
        isLeader: {type: boolean, description: Whether the master that was asked is the leader.}
        leader: {type: string, description: "The leader's host:port, if one is known."}
        topologyId: {type: string, description: The cluster id.}
        version: {type: string, description: The version of the master that made the report.}
        mirror: {$ref: "#/components/schemas/MirrorStatus"}
        lastBackup: {$ref: "#/components/schemas/ReportedBackup"}
        backups:
          type: array
          items: {$ref: "#/components/schemas/ReportedBackup"}
          description: >-
            Absent if no backup is known. `lastBackup` is the newest complete one of the whole cluster, or else of any part.
        troubles:
          type: array
          items: {$ref: "#/components/schemas/Trouble"}
          description: >-
            The cluster is healthy if the leader reports only notes. An unknown state, such as a pending comparison, is not
            healthy.
        masters: {type: array, items: {$ref: "#/components/schemas/ReportedMaster"}}
        volumes: {type: integer, format: int64, description: Volumes with a connected replica.}
        volumesLackingCopies: {type: integer, format: int64, description: Volumes that are under-replicated or unavailable.}
        volumesUnavailable:
          type: integer
          format: int64
          description: Volumes without a connected current replica. They count until they return or are forgotten.
        volumesTiered: {type: integer, format: int64, description: Volumes in the object store.}
        volumesEncoded: {type: integer, format: int64, description: "Erasure-coded volumes, without those in SeaweedFS's format."}
        volumesLackingShards: {type: integer, format: int64, description: Volumes of either format with missing shards.}
        volumesDiverged: {type: integer, format: int64, description: Volumes whose replicas are known to differ.}
        volumesInCompatibilityMode: {type: integer, format: int64, description: Volumes that replicate as SeaweedFS does.}
        catalog: {type: boolean, description: Whether the catalog is on.}
        servers: {type: array, items: {$ref: "#/components/schemas/ReportedServer"}, description: The connected volume servers.}
        absentServers:
          type: array
          items: {$ref: "#/components/schemas/AbsentServer"}
          description: Known servers and disks that are not connected.
        serversUp: {type: integer, format: int64, description: The volume servers that are up.}
        serversDown:
          type: integer
          format: int64
          description: Those that are disconnected, unresponsive or stopping. A removed server counts until it is forgotten.
        freeBytes: {type: integer, format: int64, description: The raw free space of the servers that are up.}
        copies:
          type: array
          items: {$ref: "#/components/schemas/CopyCount"}
          description: The connected volumes by their configured number of copies.
        encodedSurvive: {$ref: "#/components/schemas/Protection"}
        survives: {type: string, description: "With `-eachDisk`: the losses that all data survives, in words."}
        hasOneDiskLeft: {type: boolean, description: "With `-eachDisk`: present if just one of the disks works."}
        buckets: {type: integer, description: "The S3 buckets. This and the next four are absent without buckets and gateways."}
        bucketSummary: {$ref: "#/components/schemas/BucketSummary"}
        bucketsWithoutSpare: {type: integer, description: The buckets whose writes can stop while one server is off.}
        gateways: {type: array, items: {type: string}, description: "Up to 256 S3 gateways that have reported within 20 s."}
        gatewayServers: {type: array, items: {$ref: "#/components/schemas/GatewayServer"}}
        usable:
          type: array
          items: {$ref: "#/components/schemas/UsableSpace"}
          description: >-
            Up to 16 settings in use, those with the most volumes first. The entries are alternatives, not parts of a sum.
        clients: {$ref: "#/components/schemas/ClientService"}
        faults: {type: array, items: {$ref: "#/components/schemas/MachineFault"}}
        bytesAtRisk: {type: integer, format: int64, description: "The bytes that can be read, but lack a copy or a shard."}
        disksOutOfService: {type: integer, description: "The disks of servers that are up which have failed, hang or are read-only."}

    ClientService:
      type: object
      description: Whether gets and puts work now. A master without a leader reports this too.
      required: [gets, puts]
      properties:
        gets: {$ref: "#/components/schemas/ClientVerdict"}
        puts: {$ref: "#/components/schemas/ClientVerdict"}

    ClientVerdict:
      type: object
      required: [state, reasons]
      properties:
        state:
          type: string
          enum: [work, unknown, someFail, fail, refused]
          description: The puts of a mirror's standby are `refused`.
        reasons: {type: array, items: {type: string}}
        secondsSinceSuccess: {type: integer, format: int64, description: The time since the last success at an S3 gateway.}

    MachineFault:
      type: object
      description: A machine, volume server or disk that does not do its work.
      required: [machine, state, bytesAtRisk, bytesWithOneCopy, bytesWithoutCopy, volumesUnavailable]
      properties:
        machine: {type: string, description: "The servers' `-hostId`, or else the host of their addresses."}
        server: {type: string, description: Absent if the whole machine is concerned.}
        directory: {type: string, description: Present if only this disk is concerned.}
        state: {type: string, description: "What is wrong, in words."}
        bytesAtRisk: {type: integer, format: int64, description: The bytes that lack a copy because of this fault.}
        bytesWithOneCopy: {type: integer, format: int64, description: Those of them that have only one copy left.}
        bytesWithoutCopy: {type: integer, format: int64, description: Those of them whose copies are all on failing disks.}
        volumesUnavailable: {type: integer, description: The volumes that have no copy elsewhere.}

    BucketSummary:
      type: object
      description: The protection of the buckets; absent without any.
      required: [stored, affected, otherVolumes]
      properties:
        stored: {type: array, items: {$ref: "#/components/schemas/BucketGroup"}, description: "The buckets by their weakest data, the weakest first."}
        affected: {type: array, items: {$ref: "#/components/schemas/BucketGroup"}, description: The buckets that are unreadable or lack copies.}
        otherVolumes: {type: array, items: {$ref: "#/components/schemas/CopyCount"}, description: The connected volumes outside of buckets.}

    Trouble:
      type: object
      required: [effect, title, reasons, remedy]
      properties:
        effect:
          type: string
          enum: [unreadable, atRisk, unwritable, attention, note]
          description: "`atRisk` means too few intact replicas. A `note` needs no action."
        title: {type: string}
        seconds: {type: integer, format: int64, description: How long the problem has lasted.}
        reasons: {type: array, items: {type: string}}
        remedy: {type: string, description: What to do.}

    ReportedMaster:
      type: object
      required: [address, role, state]
      properties:
        address: {type: string}
        role: {type: string, enum: [leader, voter, learner]}
        behind: {type: integer, format: int64, description: The log entries that this master lacks. Only the leader knows.}
        state:
          type: string
          enum: [up, unresponsive, stalled, lostEntries, noLeader]
          description: A `stalled` master stores no log entries. `noLeader` means that the reporting master knows no leader.
        version: {type: string, description: Such as `0.7.0` or `SeaweedFS 4.48`. It is omitted if the server did not answer.}

    ReportedServer:
      type: object
      required: [address, dataCenter, rack, volumes, maxVolumes, diskBytes, freeBytes, volumesNeverScrubbed, state]
      properties:
        address: {type: string}
        dataCenter: {type: string}
        rack: {type: string}
        volumes: {type: integer, format: int64, description: The number of replicas.}
        shards: {type: integer, format: int64, description: The number of shards.}
        maxVolumes:
          type: integer
          format: int64
          description: The volume slots. With `-max=0`, the number changes as volumes are created.
        diskBytes: {type: integer, format: int64, description: The size of its disks.}
        freeBytes: {type: integer, format: int64, description: Their free space.}
        scrubbedAt: {type: integer, format: int64, description: "The oldest last scrub of its scrubbed volumes, in Unix seconds."}
        volumesNeverScrubbed: {type: integer, format: int64}
        directory: {type: string, description: "With `-eachDisk`: the server's directory."}
        state:
          type: string
          enum: [up, unresponsive, stopping, maintenance, draining, attention, noSlots]
          description: "`attention` means that a directory has a problem."
        version: {type: string, description: Such as `0.7.0` or `SeaweedFS 4.48`. It is omitted if the server did not answer.}

    BucketGroup:
      type: object
      required: [form, buckets, examples]
      properties:
        form: {type: string, description: "What the buckets have in common, in words, such as `2 copies`."}
        buckets: {type: integer}
        examples: {type: array, items: {type: string}, description: The names of up to eight.}
    GatewayServer:
      type: object
      description: An S3 gateway that is running, or has been within a day.
      required: [address, state]
      properties:
        address: {type: string}
        state: {type: string, enum: [up, awaited, unresponsive, stopped], description: A new leader awaits a gateway for 20 s.}
        version: {type: string, description: Absent if no report has had one.}
        tlsMode: {type: string, description: The `tls.mode` of its connections to the servers; absent without TLS.}
        certificateExpires: {type: integer, format: int64, description: "When the first of its certificates expires, in Unix seconds."}
        lastSeen: {type: integer, format: int64, description: "When a gateway that is gone has last reported, in Unix seconds."}

    AbsentServer:
      type: object
      required: [address, dataCenter, rack, directories, isRunning, replicas]
      properties:
        address: {type: string}
        dataCenter: {type: string}
        rack: {type: string}
        directories: {type: array, items: {type: string}, description: The missing data directories.}
        isRunning: {type: boolean, description: Whether the server is connected without these directories.}
        replicas: {type: integer, format: int64, description: The replicas that volumes still miss.}
        lastSeen: {type: integer, format: int64, description: Unix seconds.}

    RaftStatus:
      type: object
      description: Empty and false fields are omitted.
      required: [Node, Term, Committed]
      properties:
        IsLeader: {type: boolean}
        Leader: {type: string, description: "The leader, as host:port.grpcPort."}
        Peers: {type: array, items: {type: string}, description: "The other masters, in the same form."}
        MaxVolumeId: {type: integer, format: int64, description: The largest assigned volume id.}
        TopologyId: {type: string, description: The cluster id.}
        TopologyEpoch: {type: integer, format: int64, description: Rises with each forced recovery of the masters.}
        Node: {type: string, description: This master's node id.}
        Term: {type: integer, format: int64, description: The Raft term.}
        Committed: {type: integer, format: int64, description: The commit index.}
        Members: {type: array, items: {$ref: "#/components/schemas/RaftMember"}}
        Waiting: {type: array, items: {type: string}, description: Why there is no cluster yet.}
        NotReady: {type: string, description: Why `/readyz` returns 503.}
        Stopped: {type: string, description: Why this master has stopped serving.}

    RaftMember:
      type: object
      description: Only the leader reports `Behind`, `HasLostEntries` and `IsStalled`.
      required: [Id, Address, Role]
      properties:
        Id: {type: string, description: The node id.}
        Address: {type: string}
        Role: {type: string, enum: [voter, learner]}
        IsLeader: {type: boolean}
        Behind: {type: integer, format: int64, description: The log entries that this master lacks.}
        HasLostEntries: {type: boolean, description: It has lost entries that it had acknowledged.}
        IsStalled: {type: boolean, description: "It responds, but has stored no entry for 5 s."}

    TopologyStatus:
      type: object
      required: [Topology, TopologyId, Version]
      properties:
        Topology: {$ref: "#/components/schemas/Topology"}
        TopologyId: {type: string, description: The cluster id.}
        Version: {type: string}

    Topology:
      type: object
      required: [Max, Free, DataCenters, Layouts, layouts]
      properties:
        Max: {type: integer, format: int64, description: All volume slots.}
        Free: {type: integer, format: int64, description: The free volume slots.}
        DataCenters: {type: array, items: {$ref: "#/components/schemas/DataCenter"}, nullable: true}
        Layouts: {type: array, items: {$ref: "#/components/schemas/Layout"}, nullable: true}
        layouts:
          type: array
          items: {$ref: "#/components/schemas/Layout"}
          nullable: true
          description: The same as `Layouts`, for older SeaweedFS clients.

    DataCenter:
      type: object
      required: [Id, Racks]
      properties:
        Id: {type: string}
        Racks: {type: array, items: {$ref: "#/components/schemas/Rack"}}

    Rack:
      type: object
      required: [Id, DataNodes]
      properties:
        Id: {type: string}
        DataNodes: {type: array, items: {$ref: "#/components/schemas/DataNode"}, nullable: true}

    DataNode:
      type: object
      description: A volume server.
      required: [Url, PublicUrl, Volumes, EcShards, Max, VolumeIds]
      properties:
        Url: {type: string}
        PublicUrl: {type: string}
        Volumes: {type: integer, format: int64, description: The number of replicas.}
        EcShards: {type: integer, format: int64, description: The number of erasure-coded shards.}
        Max: {type: integer, format: int64, description: The volume slots.}
        VolumeIds: {type: string, description: "Ranges of volume ids, each after a space, such as ` 1-5 7`."}
        Problems:
          type: object
          additionalProperties: {type: string}
          description: For each directory that takes no writes, the reason.

    Layout:
      type: object
      description: The volumes that have the same settings.
      required: [collection, replication, ttl, diskType, writables]
      properties:
        collection: {type: string}
        replication: {$ref: "#/components/schemas/Replication"}
        ttl: {$ref: "#/components/schemas/TimeToLive"}
        diskType: {type: string}
        writables:
          type: array
          items: {$ref: "#/components/schemas/VolumeId"}
          nullable: true
          description: The volumes that take new files.
        unwritables: {type: array, items: {$ref: "#/components/schemas/UnwritableVolume"}}

    UnwritableVolume:
      type: object
      required: [id, reason]
      properties:
        id: {$ref: "#/components/schemas/VolumeId"}
        reason: {type: string}

    ServerStatus:
      type: object
      required: [Version, DiskStatuses, Volumes, Scrub]
      properties:
        Version: {type: string}
        DiskStatuses: {type: array, items: {$ref: "#/components/schemas/DiskStatus"}}
        Volumes: {type: array, items: {$ref: "#/components/schemas/VolumeInfo"}}
        OpeningVolumes:
          type: array
          items: {$ref: "#/components/schemas/VolumeId"}
          description: Volumes that are still being indexed.
        UnservedVolumes: {type: array, items: {$ref: "#/components/schemas/UnservedVolume"}}
        DamagedVolumes: {type: array, items: {$ref: "#/components/schemas/DamagedVolume"}}
        Shards: {type: array, items: {$ref: "#/components/schemas/StoredShard"}}
        SeaweedFSShardCount: {type: integer, description: "The number of shards in SeaweedFS's format, if any. `Shards` omits them."}
        Scrub: {$ref: "#/components/schemas/Scrub"}

    DiskStatus:
      type: object
      description: A data directory, and the space of its file system in bytes.
      required: [dir, all, used, free, percent_free, percent_used]
      properties:
        dir: {type: string}
        all: {type: integer, format: int64}
        used: {type: integer, format: int64}
        free: {type: integer, format: int64}
        percent_free: {type: number}
        percent_used: {type: number}
        problem: {type: string, description: Why the directory takes no writes.}

    VolumeInfo:
      type: object
      description: One replica.
      required:
        [Id, Collection, DiskType, DiskId, RemoteStorageName, ReplicaPlacement, Ttl, Size, FileCount, DeleteCount,
         DeletedByteCount, ModifiedAtSecond, CompactRevision, Version, ReadOnly, ReadOnlyCanDelete]
      properties:
        Id: {$ref: "#/components/schemas/VolumeId"}
        Collection: {type: string}
        DiskType: {type: string, description: Empty for `hdd`.}
        DiskId: {type: integer, format: int64, description: The position of its directory in `-dir`.}
        RemoteStorageName: {type: string, description: Always empty.}
        ReplicaPlacement: {$ref: "#/components/schemas/ReplicaPlacement"}
        Ttl: {$ref: "#/components/schemas/StoredTimeToLive"}
        Size: {type: integer, format: int64, description: The size of the data file in bytes.}
        FileCount: {type: integer, format: int64, description: "The files written, including deleted and overwritten ones."}
        DeleteCount: {type: integer, format: int64, description: The deleted and overwritten files.}
        DeletedByteCount: {type: integer, format: int64, description: Their size.}
        ModifiedAtSecond: {type: integer, format: int64, description: "The last change, in Unix seconds."}
        CompactRevision: {type: integer, format: int64, description: How often the replica was vacuumed.}
        Version: {type: integer, format: int64, description: The format version of the data file.}
        ReadOnly: {type: boolean}
        ReadOnlyCanDelete: {type: boolean, description: Whether it takes deletes although it is read-only.}
        ReadOnlyReason: {type: string}

    ReplicaPlacement:
      type: object
      description: The digits of the replication setting. Zeros are omitted.
      properties:
        dc: {type: integer, format: int64}
        rack: {type: integer, format: int64}
        node: {type: integer, format: int64}

    StoredTimeToLive:
      type: object
      required: [Count, Unit]
      properties:
        Count: {type: integer, format: int64}
        Unit:
          type: integer
          format: int64
          description: "0 means no expiry; 1 to 6 are minutes, hours, days, weeks, months and years."

    UnservedVolume:
      type: object
      description: A volume that SeaweedFS has tiered.
      required: [Id, Collection, Directory, Reason]
      properties:
        Id: {$ref: "#/components/schemas/VolumeId"}
        Collection: {type: string}
        Directory: {type: string}
        Reason: {type: string}

    StoredShard:
      type: object
      description: "`Ratio` is omitted if the shard's header is damaged."
      required: [Id, Collection, Encoding, Number, DiskId, Size, Damaged, ScrubOverdue]
      properties:
        Id: {$ref: "#/components/schemas/VolumeId"}
        Collection: {type: string}
        Encoding: {type: string, description: The id of its encoding.}
        Number: {type: integer, format: int64}
        Ratio: {$ref: "#/components/schemas/ShardRatio"}
        DiskId: {type: integer, format: int64, description: The position of its directory.}
        Size: {type: integer, format: int64, description: The size of its file in bytes.}
        Damaged: {type: boolean}
        ScrubOverdue: {type: boolean}

    DamagedVolume:
      type: object
      description: A volume that lost part of its data file.
      required: [Id, LostBytes]
      properties:
        Id: {$ref: "#/components/schemas/VolumeId"}
        LostBytes: {type: integer, format: int64}

    Scrub:
      type: object
      required: [PeriodSeconds, AgeSeconds, BytesRead, Volumes]
      properties:
        PeriodSeconds: {type: integer, format: int64, description: "0 if the scrub is disabled."}
        AgeSeconds: {type: integer, format: int64, description: The longest time for which a volume has gone unverified.}
        BytesRead: {type: integer, format: int64, description: Since the server started.}
        Volumes: {type: array, items: {$ref: "#/components/schemas/VolumeScrub"}}

    VolumeScrub:
      type: object
      required: [Id]
      properties:
        Id: {$ref: "#/components/schemas/VolumeId"}
        ScrubbedAt: {type: integer, format: int64, description: "The last complete pass, in Unix seconds."}
        Position: {type: integer, format: int64, description: The offset of a pass under way.}
        DamagedFiles: {type: array, items: {type: string}, description: "Up to 4,096 file ids."}

    CounterStats:
      type: object
      required: [Version, Counters]
      properties:
        Version: {type: string}
        Counters: {anyOf: [{$ref: "#/components/schemas/MasterCounters"}, {$ref: "#/components/schemas/VolumeCounters"}]}

    MasterCounters:
      type: object
      required: [Assigned, LookedUp]
      properties:
        Assigned: {type: integer, format: int64}
        LookedUp: {type: integer, format: int64}

    VolumeCounters:
      type: object
      required: [Reads, Writes, Deletes, Failures, OwedCopies]
      properties:
        Reads: {type: integer, format: int64}
        Writes: {type: integer, format: int64}
        Deletes: {type: integer, format: int64}
        Failures: {type: integer, format: int64}
        OwedCopies:
          type: integer
          format: int64
          description: Changes that wait for replay to another replica in compatibility mode.

    MemoryStats:
      type: object
      required: [Version, Memory]
      properties:
        Version: {type: string}
        Memory: {anyOf: [{$ref: "#/components/schemas/MasterMemory"}, {$ref: "#/components/schemas/VolumeMemory"}]}

    MasterMemory:
      type: object
      required: [Self]
      properties:
        Self: {type: integer, format: int64, description: The peak resident size.}

    VolumeMemory:
      type: object
      required: [UploadBytes, UploadLimit]
      properties:
        UploadBytes: {type: integer, format: int64, description: The memory that uploads hold.}
        UploadLimit: {type: integer, format: int64, description: The most that they may hold.}

    DiskStats:
      type: object
      required: [Version, DiskStatuses]
      properties:
        Version: {type: string}
        DiskStatuses: {type: array, items: {$ref: "#/components/schemas/DiskSpace"}}

    DiskSpace:
      type: object
      required: [Dir, All, Used, Free]
      properties:
        Dir: {type: string}
        All: {type: integer, format: int64}
        Used: {type: integer, format: int64}
        Free: {type: integer, format: int64}

    TlsStats:
      type: object
      required: [Version, TLS]
      properties:
        Version: {type: string}
        TLS: {$ref: "#/components/schemas/TlsStatus"}

    TlsStatus:
      type: object
      required: [Mode, Endpoints]
      properties:
        Mode: {type: string, enum: ["off", allow, prefer, require]}
        Endpoints: {type: array, items: {$ref: "#/components/schemas/TlsEndpoint"}}

    TlsEndpoint:
      type: object
      description: A listener, or a kind of outgoing connection.
      required: [Name]
      properties:
        Name: {type: string}
        CommonName: {type: string, description: The name in its certificate.}
        Expires: {type: integer, format: int64, description: "When the first of its certificates expires, in Unix seconds."}
        Refused: {type: integer, format: int64, description: The connections that the listener refused.}
        PlaintextPeers: {type: array, items: {$ref: "#/components/schemas/PlaintextPeer"}}

    PlaintextPeer:
      type: object
      description: A caller that connected without TLS.
      required: [Address, Open]
      properties:
        Address: {type: string}
        Open: {type: integer, format: int64, description: Its open connections.}

    VolumeListing:
      type: object
      required: [Version, Volumes]
      properties:
        Version: {type: string}
        Volumes: {$ref: "#/components/schemas/VolumeTree"}

    VolumeTree:
      type: object
      required: [Max, Free, DataCenters]
      properties:
        Max: {type: integer, format: int64, description: All volume slots.}
        Free: {type: integer, format: int64, description: The free volume slots.}
        DataCenters:
          type: object
          additionalProperties:
            type: object
            additionalProperties:
              type: object
              additionalProperties: {type: array, items: {$ref: "#/components/schemas/VolumeInfo"}, nullable: true}
          description: The replicas by data center, rack and server address.

    ReplicaListing:
      type: object
      required: [volumes, isWarmingUp]
      properties:
        volumes: {type: array, items: {$ref: "#/components/schemas/Volume"}}
        next: {type: integer, format: int64, description: The `from` of the next page. The last page has none.}
        absentSeaweedFSVolumes:
          type: array
          items: {type: integer, format: int64}
          description: The volumes in SeaweedFS's shards that have no connected holder, if any. Omitted with `from` or `volumeId`.
        isWarmingUp:
          type: boolean
          description: Whether the leader still waits for heartbeats, so that healthy volumes may look lost.

    Volume:
      type: object
      required: [volume, collection, replication, ttl, diskType, stage, mode, epoch, healthy, issues, replicas]
      properties:
        volume: {$ref: "#/components/schemas/VolumeId"}
        collection: {type: string}
        replication: {$ref: "#/components/schemas/Replication"}
        ttl: {$ref: "#/components/schemas/TimeToLive"}
        diskType: {type: string}
        stage:
          type: string
          enum: [creating, adopting, established, deleted, converting]
          description: "`adopting` means that its replicas are being discovered, and `converting` that SeaweedFS's shards are being replaced."
        mode: {type: string, enum: [single, epochs, compatibility], description: How changes are replicated.}
        epoch: {type: integer, format: int64}
        healthy: {type: boolean}
        issues: {type: array, items: {$ref: "#/components/schemas/Issue"}}
        compatibility:
          type: string
          enum: [legacyServer, diverged, missingMember, fingerprints, hints, comparison]
          description: Why it is in compatibility mode.
        obstacle: {type: string, description: "Why its next job cannot start, or its last job failed."}
        job: {type: integer, format: int64, description: The id of its current job.}
        replicas: {type: array, items: {$ref: "#/components/schemas/Replica"}}
        ratio: {$ref: "#/components/schemas/ShardRatio"}
        failureDomain: {$ref: "#/components/schemas/FailureDomain"}
        survives: {$ref: "#/components/schemas/Protection"}
        isFull: {type: boolean, description: "Whether it has reached its size limit, so that new files go to other volumes."}
        isNearlyFull: {type: boolean, description: "Whether it has reached 90% of that limit, so that it may be encoded."}
        isTiered: {type: boolean}
        usedEncodings: {type: array, items: {type: string}, description: The encodings whose objects must stay.}
        retiredEncodings: {type: array, items: {type: string}, description: Those whose objects may be deleted.}
        resumableEncoding: {type: string, description: An unfinished upload. It counts as used until a `discardUpload` job.}
        decodedReplication: {$ref: "#/components/schemas/Replication"}
        encodings: {type: array, items: {$ref: "#/components/schemas/Encoding"}}
        seaweedFSShards: {type: array, items: {$ref: "#/components/schemas/SeaweedFSShards"}}

    ShardRatio:
      type: string
      description: The numbers of data and parity shards, at most 32 together.
      example: "10+4"

    Encoding:
      type: object
      required: [id, state, shards]
      properties:
        id: {type: string, description: "16 hexadecimal digits, as in the names of its shard files."}
        state:
          type: string
          enum: [pending, ready, retired, unlisted]
          description: Replicas use `ready` encodings. The leader deletes `retired` shards, and never `unlisted` ones.
        ratio: {$ref: "#/components/schemas/ShardRatio"}
        baseSize: {type: integer, format: int64, description: The bytes of the data file that the shards hold.}
        missing: {type: array, items: {type: integer, format: int64}, description: The shards that no connected server has.}
        shards: {type: array, items: {$ref: "#/components/schemas/Shard"}}

    Shard:
      type: object
      required: [number, node, directory, size, state]
      properties:
        number: {type: integer, format: int64}
        node: {type: string, description: The server's host:port.}
        directory: {type: string}
        size: {type: integer, format: int64, description: The size of its file in bytes.}
        state: {type: string, enum: [intact, damaged]}

    FailureDomain:
      type: string
      enum: [server, rack, dataCenter]
      description: The largest part of the cluster whose loss an encoded volume must survive.

    Protection:
      type: object
      description: >-
        How many of each can be lost at once, whichever they are. For the cluster, these are the lowest numbers among its connected
        encoded volumes.
      required: [servers, hosts, racks, dataCenters]
      properties:
        servers: {type: integer}
        hosts: {type: integer}
        racks: {type: integer}
        dataCenters: {type: integer}
        withChanges: {$ref: "#/components/schemas/ChangeProtection"}

    ChangeProtection:
      type: object
      description: How many of each can be lost while overwrites and deletes go on. Further losses leave reads only.
      required: [servers, hosts, racks, dataCenters]
      properties:
        servers: {type: integer}
        hosts: {type: integer}
        racks: {type: integer}
        dataCenters: {type: integer}

    SeaweedFSShards:
      type: object
      description: One server's shards of a volume that has not been converted.
      required: [node, numbers, size]
      properties:
        node: {type: string, description: The server's host:port.}
        numbers: {type: array, items: {type: integer, format: int64}}
        size: {type: integer, format: int64, description: Their total size in bytes; 0 if unknown.}

    Replica:
      type: object
      description: "`witness`, `size` and `files` are present while the replica is open."
      required: [node, directory, dataCenter, rack, role, state, issues]
      properties:
        node: {type: string, description: The server's host:port.}
        grpcPort: {type: integer, format: int64, description: Present while the server is connected.}
        directory: {type: string}
        dataCenter: {type: string}
        rack: {type: string}
        role:
          type: string
          enum: [member, joining, excluded, redundant, retired, unlisted]
          description: Its role in the catalog. Only members take changes.
        state:
          type: string
          enum:
            [inactive, fenced, single, active, compatibility, suspended, open, opening, unmounted, failed, expired, removed, gone,
             disconnected]
          description: >-
            The first six are the phases of an open replica. `open` means that its server reports no phase. The others say why it
            is not open.
        issues: {type: array, items: {$ref: "#/components/schemas/Issue"}}
        witness:
          type: boolean
          description: Whether the leader has activated it since it was opened, so that its disk cannot have been swapped.
        size: {type: integer, format: int64, description: The size of its data file in bytes.}
        files: {type: integer, format: int64, description: The number of live files.}
        base: {type: string, description: The id of a thin replica's encoding.}
        indexSize: {type: integer, format: int64, description: "The size of its index, estimated from `files`."}
        localSize: {type: integer, format: int64, description: The size of a thin replica's own file. Its `size` includes the base.}
        uniqueFiles: {type: integer, format: int64, description: The files and deletes that it has and the members lack.}

    Issue:
      type: string
      enum:
        [lost, onlyStale, underReplicated, damaged, incomplete, diverged, hints, unreplicatedChanges, failing, silent,
         peerFailure, inactive, unverified, misplaced, overReplicated, settingsDiffer, notAdopted, readOnly, uniqueFiles,
         uncompared, orphan, stale, marked, scrubOverdue, compatibility, expired, shardsLost, shardsMissing, shardDamaged,
         shardsMisplaced, underProtected, unlistedShards, converting, encoding, filesLost, objectsLost, storeUnreachable]
      description: |-
        | Issue | Effect | Meaning |
        |---|---|---|
        | `lost` | `unreadable` | No replica is open. |
        | `onlyStale` | `unreadable` | No open replica is a member. |
        | `shardsLost` | `unreadable` | Too few shards are connected to restore the others. |
        | `objectsLost` | `unreadable` | The object store lacks a part of the volume, or has changed it. |
        | `storeUnreachable` | `unreadable` | A member cannot reach the object store. |
        | `filesLost` | `unreadable` | Some files are damaged or lost in every connected member. |
        | `shardsMissing` | `atRisk` | Shards are missing. |
        | `shardDamaged` | `atRisk` | A shard is damaged. |
        | `underReplicated` | `atRisk` | Members are missing. |
        | `damaged` | `atRisk` | A member has damaged files. |
        | `incomplete` | `atRisk` | A member's index was rebuilt from a damaged data file. |
        | `diverged` | `atRisk` | The members differ. |
        | `hints` | `atRisk` | A member has changes that wait for replay. |
        | `unreplicatedChanges` | `atRisk` | A member took changes outside an epoch. |
        | `failing` | `atRisk` | A member could not be brought in sync. |
        | `silent` | `attention` | A member's server sends no heartbeats. |
        | `peerFailure` | `attention` | A member cannot send changes to another. |
        | `inactive` | `attention` | A member takes no writes. |
        | `unverified` | `attention` | The members are about to be compared. |
        | `misplaced` | `attention` | The members are not where the replication setting requires. |
        | `overReplicated` | `attention` | There are too many members. |
        | `settingsDiffer` | `attention` | A member's settings differ from the catalog's. |
        | `notAdopted` | `attention` | The volume's id is implausibly large. |
        | `readOnly` | `attention` | A member is read-only although nobody marked it. |
        | `uniqueFiles` | `attention` | Another replica has changes that the members lack. |
        | `uncompared` | `attention` | Another replica has not been compared with the members. |
        | `orphan` | `attention` | A replica of a deleted volume still has files. |
        | `shardsMisplaced` | `attention` | One server, rack or data center has more shards than may be lost. |
        | `underProtected` | `attention` | The thin replicas survive fewer losses than the shards. |
        | `unlistedShards` | `attention` | The catalog does not know the encoding of some shards. |
        | `converting` | `attention` | The conversion of SeaweedFS's shards has not finished. |
        | `encoding` | `attention` | An encode has not added the thin replicas yet. |
        | `stale` | `note` | Another replica has nothing that the members need. |
        | `marked` | `note` | A member is read-only on request. |
        | `scrubOverdue` | `note` | A member or shard was not verified within the scrub period. |
        | `compatibility` | `note` | The volume replicates as SeaweedFS does. |
        | `expired` | `note` | The volume's time to live has run out. |

    Lookups:
      type: object
      additionalProperties: {$ref: "#/components/schemas/Lookup"}
      description: The results by volume id.

    Growth:
      type: object
      required: [count]
      properties:
        count: {type: integer, format: int64, description: The number of replicas that were created.}

    Placement:
      type: object
      required: [nodes]
      properties:
        nodes: {type: array, items: {type: string}, description: Servers as host:port.grpcPort.}

    Ids:
      type: object
      required: [maxVolumeId, maxFileKey]
      properties:
        maxVolumeId: {$ref: "#/components/schemas/VolumeId"}
        maxFileKey: {type: integer, format: int64}

    Rule:
      type: object
      required: [collection]
      properties:
        collection: {type: string, description: "The collection, or a prefix followed by `*`."}
        replication: {$ref: "#/components/schemas/Replication"}
        ttl: {type: string}
        disk: {type: string}
        quotaBytes: {type: integer, format: int64}
        moveAfterSeconds: {type: integer, format: int64}
        moveTo: {type: string}
        encodeAfterSeconds: {type: integer, format: int64}
        tierAfterSeconds: {type: integer, format: int64}
        writableVolumes: {type: integer}
        neverEncode: {type: boolean, description: Present if the collection is exempt from automatic encoding.}
        replacedPattern: {$ref: "#/components/schemas/ReplacedPattern"}
        warning: {type: string, description: "In the response to a change, the protection that existing volumes lack, or that the rule's encodes will give up. In any response, a bucket whose name the rule matches instead of its collection."}
        shards: {type: string}
        collections:
          type: array
          description: The collections with volumes to which the rule applies. Absent from the file of a backup.
          items: {$ref: "#/components/schemas/RuleCollection"}

    ReplacedPattern:
      type: object
      description: In the response to a first rule, the pattern that stops applying, if it has fields that the rule lacks.
      properties:
        pattern: {type: string}
        lostFields: {type: string, description: "Those fields, as flags of `weed collection set`."}

    RuleCollection:
      type: object
      required: [name, bytes, overQuota, dueVolumes, dueBytes]
      properties:
        name: {type: string}
        bytes: {type: integer, format: int64, description: The live bytes that count towards the quota.}
        overQuota: {type: boolean}
        dueVolumes: {type: integer, description: The volumes that are old enough for a step.}
        dueBytes: {type: integer, format: int64, description: The size of one replica of each.}
        obstacle: {type: string, description: Why one of those volumes cannot take its step.}

    RuleList:
      type: object
      required: [rules]
      properties:
        rules: {type: array, items: {$ref: "#/components/schemas/Rule"}}

    RuleResponse:
      type: object
      required: [rule]
      properties:
        rule: {$ref: "#/components/schemas/Rule"}

    BackupDirectory:
      type: object
      required: [directory]
      properties:
        directory: {type: string}

    ReportedBackup:
      type: object
      required: [directory, host, state, lastRun, failures]
      properties:
        directory: {type: string}
        volumes: {type: string, description: The ids to which the backup is limited.}
        collection: {type: string, description: The collection to which the backup is limited.}
        host: {type: string, description: The machine of the last run.}
        state: {type: string, description: "`ok`, `failed`, `failing` or `stopped`. The last two make the cluster unhealthy."}
        lastRun: {type: integer, format: int64, description: When the last run ended in Unix seconds.}
        lastComplete: {type: integer, format: int64, description: When the last complete run began in Unix seconds.}
        ageSeconds: {type: integer, format: int64, description: The time since `lastComplete`.}
        intervalSeconds: {type: integer, format: int64, description: The longest recent time between the runs of a schedule.}
        failures: {type: integer, format: int64, description: The runs that have failed in a row.}
        error: {type: string, description: Why the last run was not complete.}

    ForgottenServer:
      type: object
      required: [node]
      properties:
        node: {type: string}

    CollectionInfo:
      type: object
      required: [Collection, FileCount, TotalSize, UsedSize, Version]
      properties:
        Collection: {type: string}
        FileCount: {type: integer, format: int64, description: The number of live files.}
        TotalSize: {type: integer, format: int64, description: "The number of volumes times the volume size limit, in bytes."}
        UsedSize: {type: integer, format: int64, description: "The bytes of one replica of each volume, without garbage."}
        VolumeCount:
          type: integer
          format: int64
          description: The number of layouts, not of volumes. It is omitted with `detail`.
        Version: {type: string}

    JobResponse:
      type: object
      description: A dry run has `plan` instead of `job`.
      properties:
        job: {$ref: "#/components/schemas/Job"}
        plan: {$ref: "#/components/schemas/Plan"}

    Plan:
      type: object
      required: [volume, kind, collection, bytes, steps, remark]
      properties:
        volume: {$ref: "#/components/schemas/VolumeId"}
        kind: {type: string, description: As in `Job`.}
        collection: {type: string}
        bytes: {type: integer, format: int64, description: The size of the volume.}
        steps: {type: array, items: {type: string}, description: Empty if there is nothing to do. A job may add steps as it runs.}
        source: {type: string, description: The server that a replica would be copied from or deleted on.}
        target: {type: string, description: The server that would get a replica.}
        remark: {type: string, description: A note for the operator.}
        ratio: {$ref: "#/components/schemas/ShardRatio"}
        replication: {$ref: "#/components/schemas/Replication"}
        shards: {type: array, items: {$ref: "#/components/schemas/ShardLocation"}, description: The shards to write.}
        diskBytesBefore: {type: integer, format: int64, description: "For an encode: the space of the replicas, indexes and shards now."}
        diskBytesAfter: {type: integer, format: int64, description: "For an encode: an estimate of that space afterwards."}

    ShardLocation:
      type: object
      required: [number, node]
      properties:
        number: {type: integer, format: int64}
        node: {type: string, description: The server's host:port.}

    JobList:
      type: object
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}

    Job:
      type: object
      description: A new leader forgets jobs and numbers them anew, so compare `asked` as well as `id`.
      required: [id, kind, volume, collection, state, requested, bytes, copied, asked]
      properties:
        id: {type: integer, format: int64}
        kind:
          type: string
          enum:
            [record, reconfigure, notify, create, repair, rejoin, join, move, drain, balance, placement, migrate, replication, prepare,
             heal, audit, compare, merge, accept, forget, cleanup, remove, delete, expire, vacuum, encode, decode, convert, rebuild,
             rebase, retire, verify, tier]
        volume: {$ref: "#/components/schemas/VolumeId"}
        collection: {type: string}
        state: {type: string, enum: [waiting, running, done, failed, stopped]}
        requested: {type: boolean, description: False if the leader started it by itself.}
        queued: {type: boolean, description: Whether a waiting job waits only for its turn.}
        step: {type: string, description: The current step.}
        stepNumber: {type: integer, format: int64, description: "Its position, from 1. A job may add steps as it runs."}
        checking: {type: boolean, description: "True if a copy has arrived, and the two fields below describe its check."}
        stepPercent: {type: integer, format: int64, description: How far a long step is.}
        stepSecondsLeft: {type: integer, format: int64, description: "The time left in that step, at its rate so far. Absent while it stalls."}
        sourceDisk: {type: string, description: "The disk type that a move leaves, or the directory if only that changes."}
        targetDisk: {type: string, description: The disk type or directory that it goes to.}
        ratio: {$ref: "#/components/schemas/ShardRatio"}
        replication: {$ref: "#/components/schemas/Replication"}
        shards: {type: array, items: {$ref: "#/components/schemas/ShardLocation"}, description: The shards that it writes.}
        damagedShards: {type: array, items: {$ref: "#/components/schemas/ShardLocation"}}
        lostFiles: {type: integer, format: int64, description: The files that `force` gave up. Absent if their number is unknown.}
        source: {type: string, description: The server that it copies from.}
        target: {type: string, description: The server that it copies to.}
        bytes: {type: integer, format: int64, description: The size of the volume.}
        copied: {type: integer, format: int64, description: The bytes copied so far.}
        asked: {type: integer, format: int64, description: "When it was requested, in Unix seconds."}
        begun: {type: integer, format: int64, description: Unix seconds.}
        ended: {type: integer, format: int64, description: Unix seconds.}
        error: {type: string, description: Why it failed or waits.}
        remark: {type: string, description: A note for the operator.}
        cause: {$ref: "#/components/schemas/Cause"}

    MoveResponse:
      type: object
      required: [move]
      properties:
        move: {$ref: "#/components/schemas/Move"}

    MoveList:
      type: object
      required: [moves]
      properties:
        moves: {type: array, items: {$ref: "#/components/schemas/Move"}}

    Move:
      type: object
      required: [id, volume, collection, source, target, reason, state, bytes, copied, asked]
      properties:
        id: {type: integer, format: int64, description: The id of its job.}
        volume: {$ref: "#/components/schemas/VolumeId"}
        collection: {type: string}
        source: {type: string, description: Empty until it is chosen.}
        target: {type: string, description: Empty until it is chosen.}
        reason: {type: string, enum: [asked, drain, balance]}
        state: {type: string, enum: [waiting, copying, switching, done, failed, stopped]}
        bytes: {type: integer, format: int64, description: The size of the volume.}
        copied: {type: integer, format: int64, description: The bytes copied so far.}
        asked: {type: integer, format: int64, description: "When it was requested, in Unix seconds."}
        begun: {type: integer, format: int64, description: Unix seconds.}
        ended: {type: integer, format: int64, description: Unix seconds.}
        error: {type: string, description: Why it failed or waits.}
        remark: {type: string, description: A note for the operator.}

    DrainResponse:
      type: object
      required: [drain]
      properties:
        drain: {$ref: "#/components/schemas/Drain"}

    DrainList:
      type: object
      required: [drains]
      properties:
        drains: {type: array, items: {$ref: "#/components/schemas/Drain"}}

    Drain:
      type: object
      required: [node, directory, state, safeToRemove, volumes, volumesLeft, bytes, bytesLeft, since, bytesPerSecond]
      properties:
        node: {type: string}
        directory: {type: string, description: Empty for the whole server.}
        state:
          type: string
          enum: [running, stuck, done, away, stopped]
          description: "`away` means that the server or directory is not connected."
        remark: {type: string, description: Present if encoded volumes survive fewer losses afterwards or the directory has the leader's state.}
        safeToRemove:
          type: boolean
          description: >-
            True when it has no member, replica of unknown content, unopened volume, erasure-coded shard or running job, and the
            volumes that left it have all their replicas. A verified replica that a read-only disk cannot delete does not count.
        volumes: {type: integer, format: int64, description: The volumes to move in all.}
        volumesLeft: {type: integer, format: int64}
        bytes: {type: integer, format: int64, description: The bytes to move in all.}
        bytesLeft: {type: integer, format: int64}
        since: {type: integer, format: int64, description: "The start, in Unix seconds."}
        bytesPerSecond: {type: integer, format: int64}
        secondsLeft: {type: integer, format: int64, description: An estimate.}
        stuck:
          type: array
          items: {$ref: "#/components/schemas/StuckVolume"}
          description: Up to 100 volumes that cannot be moved.
        error: {type: string, description: What else keeps the drain from finishing.}
        remarks: {type: array, items: {type: string}, description: "Notes, such as that replicas leave their data center."}

    StuckVolume:
      type: object
      required: [volume, error]
      properties:
        volume: {$ref: "#/components/schemas/VolumeId"}
        error: {type: string}

    DefaultReplication:
      type: object
      required: [replication, isChosen, volumesToCopy, bytesToCopy]
      properties:
        replication: {$ref: "#/components/schemas/Replication"}
        isChosen: {type: boolean, description: Whether an operator or the leader has chosen it.}
        volumesToCopy: {type: integer, description: The volumes with one copy that are still to get it.}
        bytesToCopy: {type: integer, description: Their size.}

    BalanceResponse:
      type: object
      required: [balance]
      properties:
        balance: {$ref: "#/components/schemas/Balance"}

    Balance:
      type: object
      required: [state, spread, servers]
      properties:
        state: {type: string, enum: ["off", idle, running]}
        spread: {type: number, description: The largest relative deviation of a server from its target.}
        servers: {type: array, items: {$ref: "#/components/schemas/ServerShare"}}

    ServerShare:
      type: object
      required: [node, diskType, bytes, wanted]
      properties:
        node: {type: string}
        diskType: {type: string}
        bytes: {type: integer, format: int64, description: The bytes that it stores.}
        wanted: {type: integer, format: int64, description: Its target in bytes.}

    CopyCount:
      type: object
      description: An entry with `ratio` counts erasure-coded volumes, and `copies` their thin replicas.
      required: [copies, volumes]
      properties:
        isTiered: {type: boolean, description: "True for tiered volumes, whose replicas are thin too."}
        ratio: {$ref: "#/components/schemas/ShardRatio"}
        copies: {type: integer, format: int64}
        volumes: {type: integer, format: int64}

    UsableSpace:
      type: object
      required: [replication, diskType, bytes]
      properties:
        replication: {$ref: "#/components/schemas/Replication"}
        diskType: {type: string}
        bytes:
          type: integer
          format: int64
          description: >-
            An upper bound of what can still be stored above `-minFreeSpace`. Servers that share a file system each
            count it. A server's `-max` is inferred from its slots, which is not always possible.
