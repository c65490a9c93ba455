# Every HTTP endpoint of Skald. `/openapi.json` serves this file, and `docs/http-api.md` is generated from it.
#
# Extensions to OpenAPI:
#   x-roles      the roles that serve the endpoint; by default every process
#   x-needs      required access if users are enabled: a right, any `login`, being a `ruler`, or `none`
#   x-form       a GET whose parameters can also be sent as a POST form
#   x-methods    equivalent methods
#   x-paths      equivalent paths
#   x-examples   requests that the documentation shows and the tests send, in the order of this file; NOW
#                is the current time in Unix nanoseconds
openapi: 3.0.3
info:
  title: Skald
  version: "1"
  description: >-
    Loki's HTTP API, plus endpoints for operators. Errors are plain messages that name the problem and the relevant setting.
    With `auth_enabled`, `X-Scope-OrgID` names the tenant. With users, a request without valid credentials gets 401,
    and a request without the right or the tenant gets 403. So does a request from a page of another site. Times are Unix seconds, Unix nanoseconds or RFC 3339.
    Programs can tell errors apart by the response header `X-Skald-Error-Code`: `series_limit`, `memory_limit`, `length_limit`,
    `entries_limit`, `query_limit` (any other limit on queries), `timeout`, `overloaded` (retry later), `unknown_task` (a querier is too old), `login_required`,
    `tenant_required`, `tenant_denied`, `no_rule_groups`, `nothing_stored` (all lines of a push were rejected) or `other`. Later releases may add codes.
tags:
  - name: Pushing lines
  - name: Queries
  - name: Labels and fields
  - name: Rules and alerts
  - name: Deleting lines
  - name: Cluster operations
  - name: Process status
security: [{tenant: []}, {}, {basic: []}, {bearer: []}, {basic: [], tenant: []}, {bearer: [], tenant: []}]

components:
  securitySchemes:
    tenant: {type: apiKey, in: header, name: X-Scope-OrgID, description: "The tenant; queries may name several as `a|b` with `querier.multi_tenant_queries_enabled`, and all as `*` with `querier.multi_tenant_wildcard_enabled`."}
    basic: {type: http, scheme: basic, description: "A user name from `auth.users_file`, with its password or one of its tokens."}
    bearer: {type: http, scheme: bearer, description: "A token from `auth.users_file`, or a JWT accepted by `auth.jwt`."}
  parameters:
    query: {name: query, in: query, required: true, schema: {type: string}, description: "LogQL"}
    selector: {name: query, in: query, schema: {type: string}, description: "A stream selector such as `{app=\"web\"}`. Default: all streams."}
    start: {name: start, in: query, schema: {type: string}, description: "Start of the range. Default: an hour before `end`."}
    end: {name: end, in: query, schema: {type: string}, description: "End of the range. Default: now."}
    since: {name: since, in: query, schema: {type: string}, description: "A duration before `end`, as an alternative to `start`."}
    step: {name: step, in: query, schema: {type: string}, description: "Resolution, as a duration or in seconds. Default: a 250th of the range, at least a second."}
    limit: {name: limit, in: query, schema: {type: integer, default: 100}, description: "Maximum number of lines. Ignored by metric queries."}
    direction: {name: direction, in: query, schema: {type: string, enum: [backward, forward], default: backward}, description: "Newest or oldest lines first."}
    explain: {name: explain, in: query, schema: {type: string, enum: ["true"]}, description: "Adds the query's execution details and cost, as text in `data.stats.explanation`."}
    noOptimizations: {name: X-Skald-No-Optimizations, in: header, schema: {type: boolean, default: false}, description: "A header. `true` runs the query without optimisations, to check its result. The response repeats the header."}
    partialSuccess: {name: X-Skald-Partial-Success, in: header, schema: {type: boolean, default: false}, description: "A header. With `true`, lines that are rejected for their age or size are only counted and logged, and the push gets 204. Invalid, missing or too many label names, timestamps that are not in nanoseconds, and unreadable entries still get 400, since a misconfigured agent would otherwise lose everything silently."}
    fields: {name: fields, in: query, schema: {type: string, enum: [all]}, description: "Adds the fields that only `| fields` finds, such as those of access logs. Names then keep their characters beyond ASCII."}
    lineFields: {name: fields, in: query, schema: {type: string, enum: [all]}, description: "Adds to the categorized labels of each line its `fields`, each as a name, a value and the stage that finds it."}
    regexp: {name: regexp, in: query, schema: {type: string}, description: "An additional line filter."}
    label: {name: name, in: path, required: true, schema: {type: string}, description: "Label name."}
    field: {name: name, in: path, required: true, schema: {type: string}, description: "Field name."}
    namespace: {name: namespace, in: path, required: true, schema: {type: string}, description: "Namespace of rule groups, comparable to a rule file."}
    group: {name: group, in: path, required: true, schema: {type: string}, description: "Group name."}
    line_limit: {name: line_limit, in: query, schema: {type: integer, default: 100}, description: "Number of newest lines that are always examined, however large the range."}
    most: {name: limit, in: query, schema: {type: integer, default: 1000}, description: "Maximum number of fields or values."}
    volumes: {name: limit, in: query, schema: {type: integer, default: 100}, description: "Maximum number of series, largest first."}
    usageBy: {name: by, in: query, schema: {type: string}, description: "Comma-separated labels to group by, besides the tenant."}
    usageStep: {name: step, in: query, schema: {type: string}, description: "Adds `samples` of `[seconds, received, read]` at this resolution, rounded up to whole hours."}
    largest: {name: limit, in: query, schema: {type: integer, default: 100}, description: "Maximum number of results, largest first."}
    targetLabels: {name: targetLabels, in: query, schema: {type: string}, description: "Comma-separated labels to aggregate by. Default: the labels of the selector."}
    aggregateBy: {name: aggregateBy, in: query, schema: {type: string, enum: [series, labels], default: series}, description: "Whether to aggregate by label values or by label names."}
  responses:
    lines: {description: "`data.resultType` is `streams`, `matrix`, `vector` or `scalar`, depending on the query. `data.stats` gives its cost.", content: {application/json: {schema: {$ref: "#/components/schemas/Result"}}}}
    names: {description: "Sorted names or values in `data`.", content: {application/json: {schema: {$ref: "#/components/schemas/Names"}}}}
    done: {description: "Success."}
    wrong: {description: "Invalid request. The message gives the reason.", content: {text/plain: {schema: {type: string}}}}
    gone: {description: "Not found.", content: {text/plain: {schema: {type: string}}}}
    late: {description: "The query exceeded `limits_config.query_timeout`.", content: {text/plain: {schema: {type: string}}}}
    text: {description: "Plain text.", content: {text/plain: {schema: {type: string}}}}
    page: {description: "An HTML page, or JSON if `Accept` requests it.", content: {text/html: {}, application/json: {}}}
  schemas:
    Names: {type: object, properties: {status: {type: string}, data: {type: array, items: {type: string}}}}
    Result:
      type: object
      properties:
        status: {type: string, enum: [success]}
        data:
          type: object
          properties:
            resultType: {type: string, enum: [streams, matrix, vector, scalar]}
            result:
              type: array
              items:
                type: object
                properties:
                  stream: {type: object, additionalProperties: {type: string}, description: "Labels of these lines."}
                  metric: {type: object, additionalProperties: {type: string}, description: "Labels of this series."}
                  values: {type: array, items: {type: array, items: {}}, description: "Pairs of nanoseconds (a string) and a line, or of seconds and a number (a string)."}
                  value: {type: array, items: {}, description: "One such pair of a `vector`."}
            stats: {type: object}
    Push:
      type: object
      required: [streams]
      properties:
        streams:
          type: array
          items:
            type: object
            properties:
              stream: {type: object, additionalProperties: {type: string}, description: "Labels."}
              values: {type: array, items: {type: array, items: {}}, description: "Unix nanoseconds as a string, the line, and an optional object of structured metadata."}

paths:
  /loki/api/v1/push:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push lines
      description: >-
        Accepts JSON, or snappy-compressed protobuf as sent by Promtail and Alloy. `Content-Encoding` may be `gzip`,
        `deflate`, `zstd`, `lz4` or `snappy`. Invalid lines are rejected individually, and the rest are stored.
        Fluent Bit gets 400 in place of 260, 413 and 422, which it would retry indefinitely.
      x-roles: [distributor]
      parameters: [{$ref: "#/components/parameters/partialSuccess"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Push"}}, application/x-protobuf: {}}}
      responses:
        "204": {description: "All lines are on the disks of a quorum of their ingesters. Here and with 400, the header `X-Skald-Expired-Lines` counts the stored lines that are already past their retention period, if there are any."}
        "260": {description: "Blocked by `limits_config.block_ingestion_until`. Nothing is stored, and agents drop the lines."}
        "400": {description: "Some or all lines are rejected permanently. The message says how many and why."}
        "413": {description: "The push exceeds `distributor.max_recv_msg_size` or the memory budget, or its lines and their metadata exceed both 128 MiB and the tenant's burst."}
        "422": {description: "The body contains no streams."}
        "429": {description: "Rate limited. Retry after `Retry-After`."}
        "500": {description: "Too few ingesters responded. Retry."}
        "503": {description: "Overloaded. Retry after `Retry-After`."}
      x-examples:
        - {type: application/json, body: '{"streams":[{"stream":{"app":"web"},"values":[["NOW","level=info msg=\"GET /cart\" status=200 took=12ms"]]}]}', status: 204}
  /api/prom/push:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push lines (legacy)
      description: The legacy format gives labels as a string, `{"streams":[{"labels":"{app=\"web\"}","entries":[{"ts":"…","line":"…"}]}]}`. The current format is also accepted.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/json: {}, application/x-protobuf: {}}}
      responses: {"204": {description: "Stored."}, "400": {description: "Rejected, as for the current endpoint."}}
      x-examples:
        - {type: application/json, body: '{"streams":[{"labels":"{app=\"old\"}","entries":[{"ts":"2026-01-02T03:04:05Z","line":"too old by default"}]}]}', status: 400}
  /otlp/v1/logs:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push OpenTelemetry logs
      description: >-
        Accepts `ExportLogsServiceRequest` as protobuf or JSON. `limits_config.otlp_config` selects the attributes that become labels.
        OpenTelemetry's gRPC service for logs is on this port, on the gRPC port and on `server.otlp_listen_port`.
        Exporters do not retry after 500, so they get 503, or `UNAVAILABLE` over gRPC.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/json: {}, application/x-protobuf: {}}}
      responses:
        "200": {description: "Stored. `partialSuccess` says how many records were rejected, and why."}
        "400": {description: "All records are rejected permanently."}
        "429": {description: "Rate limited. Retry after `Retry-After`."}
        "503": {description: "Temporary failure. Retry."}
      x-examples:
        - type: application/json
          body: '{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeLogs":[{"logRecords":[{"timeUnixNano":"NOW","severityText":"ERROR","body":{"stringValue":"payment refused"}}]}]}]}'
          status: 200
  /insert/jsonline:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push JSON lines
      description: >-
        Shippers for VictoriaLogs may keep their parameters, such as `_msg_field`, `_time_field` and `_stream_fields`, or the headers
        `VL-Msg-Field`, `VL-Time-Field`, `VL-Stream-Fields`, `VL-Ignore-Fields`, `VL-Extra-Fields`, `VL-Decolorize-Fields` and
        `VL-Preserve-JSON-Keys`. `AccountID`, `ProjectID` and `VL-Debug` have no effect: the lines are stored, for the tenant of `X-Scope-OrgID`.
      x-roles: [distributor]
      parameters:
        - {name: message_field, in: query, schema: {type: string}, description: "Fields that may hold the line, separated by commas. By default `_msg`, `message`, `log` and `msg`."}
        - {name: time_field, in: query, schema: {type: string}, description: "Fields that may hold the time, before `@timestamp` and the other usual ones."}
        - {name: label_fields, in: query, schema: {type: string}, description: "Fields that become labels. By default `distributor.elasticsearch_labels`."}
        - {name: labels, in: query, schema: {type: string}, description: "Labels of all lines, such as `app=shop,env=prod`."}
        - {name: ignore_fields, in: query, schema: {type: string}, description: "Fields that are not stored, such as `password,k8s.*`."}
        - {name: extra_fields, in: query, schema: {type: string}, description: "Fields that are added to each document, such as `env=prod`."}
        - {name: decolorize_fields, in: query, schema: {type: string}, description: "Fields that lose their ANSI colours. `_msg` names the line."}
        - {name: preserve_json_keys, in: query, schema: {type: string}, description: "Objects that are not flattened."}
        - {$ref: "#/components/parameters/partialSuccess"}
      requestBody: {required: true, content: {application/x-ndjson: {}}}
      responses:
        "204": {description: "All lines are stored."}
        "400": {description: "Some lines are rejected permanently and the others stored, or a parameter is invalid."}
        "413": {description: "The request is too large. Send smaller batches."}
        "429": {description: "Rate limited. Retry after `Retry-After`."}
      x-examples:
        - type: application/x-ndjson
          body: "{\"message\":\"order packed\",\"service\":{\"name\":\"warehouse\"}}\n"
          status: 204
  /insert/journald/upload:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Upload the systemd journal
      description: The body may have any size. Rate limits slow it down.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/vnd.fdo.journal: {}}}
      responses:
        "202": {description: "Each entry is stored, or rejected permanently and counted."}
        "400": {description: "The body has no entry in the journal's export format."}
        "503": {description: "Entries could not be stored for five minutes. Send the upload again."}
  /elasticsearch/_bulk:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push Elasticsearch documents
      description: >-
        Accepts the actions `create` and `index`, each followed by a line with its document. `message` becomes the line,
        `@timestamp` the time, the fields in `distributor.elasticsearch_labels` labels, and the others structured metadata.
      x-roles: [distributor]
      x-methods: [put]
      requestBody: {required: true, content: {application/x-ndjson: {}}}
      responses:
        "200": {description: "`items` has a status for each action: 201 if stored, 400 if rejected permanently, 429 to retry."}
        "400": {description: "An action is malformed."}
        "413": {description: "The request is too large. Send smaller batches."}
        "429": {description: "Rate limited. Retry after `Retry-After`."}
        "503": {description: "Temporary failure. Retry."}
      x-examples:
        - type: application/x-ndjson
          body: "{\"create\":{\"_index\":\"logs-shop-prod\"}}\n{\"message\":\"order shipped\",\"log\":{\"level\":\"info\"}}\n"
          status: 200
  /elasticsearch/{index}/_bulk:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push Elasticsearch documents to an index
      x-roles: [distributor]
      x-methods: [put]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "The index or data stream of actions that name none."}
      requestBody: {required: true, content: {application/x-ndjson: {}}}
      responses: {"200": {description: "As for `/elasticsearch/_bulk`."}}
  /elasticsearch/{index}/{type}/_bulk:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push Elasticsearch documents of a type
      x-roles: [distributor]
      x-methods: [put]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "The index or data stream."}
        - {name: type, in: path, required: true, schema: {type: string}, description: "`_doc`, `_create` or a mapping type, which is ignored."}
      requestBody: {required: true, content: {application/x-ndjson: {}}}
      responses: {"200": {description: "As for `/elasticsearch/_bulk`."}}
  /elasticsearch/{index}/{type}:
    x-needs: push
    x-paths:
      - /elasticsearch/{index}/{type}/
    post:
      tags: [Pushing lines]
      summary: Push one Elasticsearch document
      x-roles: [distributor]
      x-methods: [put]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "The index or data stream."}
        - {name: type, in: path, required: true, schema: {type: string}, description: "`_doc`, `_create` or a mapping type, which is ignored."}
      requestBody: {required: true, content: {application/json: {}}}
      responses:
        "201": {description: "The document is stored."}
        "400": {description: "It is rejected permanently. Other errors are as for `/elasticsearch/_bulk`."}
  /elasticsearch/{index}/{type}/{id}:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Push one Elasticsearch document with an ID
      x-roles: [distributor]
      x-methods: [put]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "The index or data stream."}
        - {name: type, in: path, required: true, schema: {type: string}, description: "`_doc`, `_create` or a mapping type, which is ignored."}
        - {name: id, in: path, required: true, schema: {type: string}, description: "Stored as the metadata `_id`."}
      requestBody: {required: true, content: {application/json: {}}}
      responses:
        "201": {description: "The document is stored."}
        "400": {description: "It is rejected permanently. Other errors are as for `/elasticsearch/_bulk`."}
  /elasticsearch/{index}/_refresh:
    x-needs: push
    x-paths:
      - /elasticsearch/_refresh
    post:
      tags: [Pushing lines]
      summary: Refresh an Elasticsearch index
      x-roles: [distributor]
      x-methods: [get]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "The index or data stream."}
      responses: {"200": {description: "Always, because stored documents are visible at once."}}
  /elasticsearch/:
    x-needs: push
    x-paths:
      - /elasticsearch
      - /elasticsearch/_license
      - /elasticsearch/_xpack
      - /elasticsearch/_cluster/health
      - /elasticsearch/_nodes/ingest
    get:
      tags: [Pushing lines]
      summary: Connect an Elasticsearch client
      description: Fixed responses with the version, licence, features, health and ingest nodes that clients check before they push.
      x-roles: [distributor]
      responses: {"200": {description: "A JSON object in Elasticsearch's format."}}
      x-examples:
        - {status: 200}
  /elasticsearch/_index_template/{name}:
    x-needs: push
    x-paths:
      - /elasticsearch/_component_template/{name}
      - /elasticsearch/_template/{name}
      - /elasticsearch/_ilm/policy/{name}
      - /elasticsearch/_ingest/pipeline/{name}
      - /elasticsearch/_data_stream/{name}
      - /elasticsearch/_alias/{name}
    get:
      tags: [Pushing lines]
      summary: Complete an Elasticsearch client's setup
      description: Reports that every template, policy, pipeline, data stream and alias exists. Uploads are acknowledged and discarded.
      x-roles: [distributor]
      x-methods: [put, post]
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}, description: "Any name."}
      responses: {"200": {description: "A JSON object in Elasticsearch's format."}}
  /elasticsearch/{index}:
    x-needs: push
    get:
      tags: [Pushing lines]
      summary: Look up or create an Elasticsearch index
      description: Reports that every index exists. A request to create one is acknowledged and has no effect.
      x-roles: [distributor]
      x-methods: [put, post]
      parameters:
        - {name: index, in: path, required: true, schema: {type: string}, description: "Any index or alias."}
      responses:
        "200": {description: "A JSON object in Elasticsearch's format."}
        "400": {description: "The body is a document, not the settings of an index."}
        "404": {description: "The name begins with an underscore, like `_search` and the other APIs that Skald lacks."}

  /loki/api/v1/query_range:
    x-needs: query
    get:
      tags: [Queries]
      summary: Run a log or metric query over a range
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/direction"}
        - {$ref: "#/components/parameters/step"}
        - {name: interval, in: query, schema: {type: string}, description: "Thins out the result of a log query, so that its lines are at least this far apart in time, across all streams."}
        - {name: cursor, in: query, schema: {type: string}, description: "`new` reads a log query in pages. Each page but the last has a `data.cursor`, which asks for the next."}
        - {$ref: "#/components/parameters/lineFields"}
        - {$ref: "#/components/parameters/explain"}
        - {name: X-Loki-Query-Group-From, in: header, schema: {type: integer}, description: "A header. The start of the range that Grafana has split into days, in milliseconds. Inner queries and rankings cover that range."}
        - {name: X-Loki-Query-Group-To, in: header, schema: {type: integer}, description: "A header. The end of that range, in milliseconds."}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses:
        "200": {$ref: "#/components/responses/lines"}
        "400": {$ref: "#/components/responses/wrong"}
        "504": {$ref: "#/components/responses/late"}
      x-examples:
        - {params: {query: '{app="web"} |= "cart"', since: 1h}, status: 200}
        - {params: {query: 'sum by (app) (count_over_time({app=~".+"}[1m]))', since: 1h, step: 1m}, status: 200}
  /loki/api/v1/export:
    x-needs: query
    get:
      tags: [Queries]
      summary: Download all lines or samples of a query
      description: The response is streamed. After an error its last line gives the cause, and the transfer is aborted.
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {name: format, in: query, schema: {type: string, default: jsonl}, description: "`jsonl`, `csv`, `raw`, or `categorized`: JSON lines with the `stream` and one `value` of a `query_range` response that keeps structured metadata apart, and at last `{\"end\":true}`."}
        - {name: columns, in: query, schema: {type: string}, description: "Labels or fields to write in place of the line, as `csv` (then the default) or `jsonl`, such as `user,status`. `line` is the line."}
        - {name: step, in: query, schema: {type: string}, description: "For a metric query, as in `query_range`. Its `csv` or `jsonl` has a row for each sample."}
        - {name: time, in: query, schema: {type: string}, description: "Evaluates a metric query at this instant, and not over the range."}
        - {name: direction, in: query, schema: {type: string, default: forward}, description: "`backward` begins with the newest line."}
        - {name: limit, in: query, schema: {type: integer}, description: "Maximum number of matching lines. Default: all."}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses:
        "200": {description: "The lines."}
        "400": {$ref: "#/components/responses/wrong"}
        "504": {$ref: "#/components/responses/late"}
      x-examples:
        - {params: {query: '{app="web"}', since: 1h, format: csv}, status: 200}
  /loki/api/v1/search/query:
    x-needs: query
    get:
      tags: [Queries]
      summary: Turn a plain search into LogQL
      description: LogQL is returned as it is.
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {name: query, in: query, required: true, schema: {type: string}, description: "Words, quotes, `-word`, `OR`, `*` and `field:value`, optionally after a selector."}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
      responses: {"200": {description: "`data.query` is the LogQL, and `data.plain` is false if the text was LogQL already. `warnings` names the text that was probably meant otherwise. `data.suggestion` has the correction of such text or of a syntax error, as a `query`, and as a plain `search` if it is one.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: 'failed status:>=500'}, status: 200}]
  /loki/api/v1/search/reasons:
    x-needs: query
    get:
      tags: [Queries]
      summary: Tell why a query finds nothing, or groups by a label that no line has
      description: It runs each condition of the query on its own, so it can cost more than the query.
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`data` lists the reasons, each with a `message`, a `kind` (`no_lines`, `no_field`, `no_value`, `no_match`, `refused` or `expired`) and the `field`, if it is about one. `timestamp` is that of a line outside the range. If a similar query finds lines, `suggestion` has that `query`, and its plain `search` if it has no further stages.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"} | search "stauts:500"'}, status: 200}]
  /loki/api/v1/search/field:
    x-needs: query
    get:
      tags: [Queries]
      summary: Get the filter for a value of a field, and the query that counts its values
      description: 'It reads no lines. A stored field gets `field:="value"`, and a label that a stage creates gets a label filter.'
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {name: field, in: query, required: true, schema: {type: string}, description: "The name of a label or field in the result of the query."}
        - {name: value, in: query, schema: {type: string}, description: "The value to filter for. It may be empty, unless a stage changes the line."}
        - {name: in_line, in: query, schema: {type: boolean}, description: "`true` means the field in the text of lines, even if a stage creates a label of that name."}
      responses: {"200": {description: "`data.filter` has the stages that keep the lines with `value`. A count of `data.query` by `data.label` gives the lines of each such filter. `data.field` is the name of the field, without `_extracted` if it is stored.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}', field: status, value: "500"}, status: 200}]
  /loki/api/v1/query:
    x-needs: query
    get:
      tags: [Queries]
      summary: Run an instant query
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {name: time, in: query, schema: {type: string}, description: "Evaluation time. Default: now."}
        - {$ref: "#/components/parameters/explain"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses:
        "200": {$ref: "#/components/responses/lines"}
        "400": {$ref: "#/components/responses/wrong"}
        "504": {$ref: "#/components/responses/late"}
      x-examples:
        - {params: {query: 'topk(3, sum by (app) (bytes_over_time({app=~".+"}[1h])))'}, status: 200}
  /loki/api/v1/tail:
    x-needs: query
    x-paths: [/api/prom/tail]
    get:
      tags: [Queries]
      summary: Follow new lines over a WebSocket
      description: Begins with the newest lines. Messages are `{"streams":[…],"dropped_entries":[…],"dropped_count":…}`. Clients that accept `text/event-stream` get them as server-sent events. Frontends proxy live tails to `frontend.tail_proxy_url`.
      x-roles: [querier, query-frontend]
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/limit"}
        - {name: delay_for, in: query, schema: {type: integer, default: 0, maximum: 5}, description: "Seconds to wait for lines that arrive late."}
        - {$ref: "#/components/parameters/regexp"}
        - {name: categorize_labels, in: query, schema: {type: boolean, default: false}, description: "Separates stream labels, structured metadata and parsed fields. For browsers, which cannot set the header."}
        - {$ref: "#/components/parameters/lineFields"}
        - {name: cursor, in: query, schema: {type: string}, description: "`new` adds a cursor to each message. Such a cursor resumes the tail, in place of `start` and `limit`."}
      responses: {"101": {description: "The WebSocket is open."}, "200": {description: "Server-sent events follow."}, "400": {$ref: "#/components/responses/wrong"}}
  /mcp:
    x-needs: query
    post:
      tags: [Queries]
      summary: Call read-only tools over the Model Context Protocol
      description: Streamable HTTP without sessions. The tools are `labels`, `search`, `count`, `fields`, `patterns`, `context`, `metrics` and `contrast`.
      x-roles: [query-frontend]
      requestBody: {content: {application/json: {}}}
      responses: {"200": {description: "A JSON-RPC response.", content: {application/json: {}}}, "406": {description: "`Accept` must name `application/json` and `text/event-stream`."}}
  /loki/api/v1/format_query:
    x-needs: login
    get:
      tags: [Queries]
      summary: Format a query
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}]
      responses: {"200": {description: "The formatted query in `data`.", content: {application/json: {}}}, "400": {description: "Invalid query. `error` gives the position.", content: {application/json: {}}}}
      x-examples:
        - {params: {query: 'sum(rate({app="web"}|="x"[5m]))'}, status: 200}

  /loki/api/v1/labels:
    x-needs: query
    x-paths: [/loki/api/v1/label]
    get:
      tags: [Labels and fields]
      summary: List label names
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/selector"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {$ref: "#/components/responses/names"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/label/{name}/values:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List the values of a label
      description: Also lists structured metadata of that name. If `query` has a parser, also lists a parsed field.
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/label"}
        - {$ref: "#/components/parameters/selector"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {$ref: "#/components/responses/names"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{path: /loki/api/v1/label/app/values, params: {}, status: 200}]
  /loki/api/v1/series:
    x-needs: query
    x-paths: [/api/prom/series]
    get:
      tags: [Labels and fields]
      summary: List streams
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {name: "match[]", in: query, schema: {type: array, items: {type: string}}, description: "Selectors, of which at least one must match. Default: all streams."}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {description: "Label sets in `data`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {"match[]": '{app="web"}'}, status: 200}]
  /loki/api/v1/index/stats:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Get statistics for a selector
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`streams`, `chunks`, `entries` and `bytes`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/index/volume:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Get log volume by label
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/volumes"}
        - {$ref: "#/components/parameters/targetLabels"}
        - {$ref: "#/components/parameters/aggregateBy"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {$ref: "#/components/responses/lines"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app=~".+"}', targetLabels: app}, status: 200}]
  /loki/api/v1/index/volume_range:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Get log volume by label over time
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/step"}
        - {$ref: "#/components/parameters/volumes"}
        - {$ref: "#/components/parameters/targetLabels"}
        - {$ref: "#/components/parameters/aggregateBy"}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {$ref: "#/components/responses/lines"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app=~".+"}', step: 10m}, status: 200}]
  /loki/api/v1/patterns:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Detect patterns, with their counts over time
      description: Each `pattern` can follow `|>` in a query. It matches exactly the lines counted, unless `warnings` says that counts are extrapolated.
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/step"}
        - {name: baseline_start, in: query, schema: {type: string}, description: "Start of a baseline, such as the range before. Its overlap with the range is left out. Lines with a word that is new to their pattern then get a pattern of their own."}
        - {name: baseline_end, in: query, schema: {type: string}, description: "End of the baseline. The default is `start`."}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {description: "`pattern`, `level` and `samples` for each pattern. With a baseline, also its lines in the `baseline`, `new` if there are none, and the new patterns whose lines it `includes`. The response then has `uncertain`, with the reason, if the baseline is empty or marks may be wrong.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/contrast:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List the values whose share differs most between some lines and a baseline
      description: The baseline comes from one of `where`, `against` and `baseline_start`. Without any, the most frequent values are listed. The query needs no parser.
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
        - {name: where, in: query, schema: {type: string}, description: "Filters such as `status>=500`. The lines that pass them are compared with the others."}
        - {name: against, in: query, schema: {type: string}, description: "A duration such as `7d`. The baseline is the same range, this much earlier. With `services`, it is the other lines of the services that the query's lines come from."}
        - {name: baseline_start, in: query, schema: {type: string}, description: "Start of the baseline. Its overlap with the range is left out."}
        - {name: baseline_end, in: query, schema: {type: string}, description: "End of the baseline. The default is `start`."}
        - {name: order, in: query, schema: {type: string, enum: [difference, causes]}, description: "`difference`, the default, lists the largest differences first. `causes` lists overrepresented values first, with levels and messages after other fields, and leaves out values that mirror another."}
        - {name: deep, in: query, schema: {type: boolean}, description: "`true` also compares templates of values, ranges of numbers, patterns of messages and syslog headers, and lists causes before symptoms, whatever `order` says. It needs a baseline. Each value then has a `kind`: `value`, `element`, `template`, `range`, `pattern` or `header`. The first value of a shared row has the others in `same`."}
        - {name: limit, in: query, schema: {type: integer}, description: "Number of values. The default is 20, and the maximum 1000."}
        - {$ref: "#/components/parameters/noOptimizations"}
      responses: {"200": {description: "The numbers of `selected` and `baseline` lines and of compared `fields`, the `skipped` fields, and `values`, each with `field`, `value`, `selected`, `baseline`, `selected_share`, `baseline_share` and the `filter` that selects its lines. With `against=services`, also the `services`. `sampled` is `true` if a sample has chosen the values.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}', where: 'status>=500'}, status: 200}, {params: {query: '{app="web"}', against: 1d}, status: 200}, {params: {query: '{app="web"} |= "500"', against: services, order: causes}, status: 200}]
  /loki/api/v1/refusals:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Report refused and dropped lines, by stream, reason and hour
      description: The range is one of arrival. It is widened to whole hours, and reaches back to the start of yesterday in UTC.
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/largest"}]
      responses: {"200": {description: "`reasons`, each with its `reason`, a `message` with the remedy, `lines`, `bytes`, and `pushes` whose lines were not read. With `retryable`, these count attempts. `rows` have the same by `tenant`, `labels` and `rule`, with `hours` as `[start, lines, pushes, bytes]`; further rows are `omitted`. `unattributed` is like `reasons`, for refusals that lack the labels which the selector tests. `expired`, if present, has the sums, `rows` and `omitted` of lines that were stored, but were already past their retention period; no other field counts them. `note` names the refusals that only operators see.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}', since: 24h}, status: 200}]
  /loki/api/v1/usage:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Report bytes received, stored and read, by label
      description: The range is widened to whole hours. `stored` and `read` are `null` for a user with a selector.
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/usageBy"}, {$ref: "#/components/parameters/usageStep"}, {$ref: "#/components/parameters/largest"}]
      responses: {"200": {description: "`rows`, each with `tenant`, `labels` and `bytes`; the number of `omitted` rows; the `total` of all; and the time of the `oldest` line in the bucket.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {by: app, since: 30d}, status: 200}]
  /loki/api/v1/usage/patterns:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List the patterns with the most bytes, with ingestion rules for them
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/largest"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`pattern`, `selector`, `lines`, `bytes`, `share`, `drop_rule` and `sample_rule` for each pattern.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/detected_labels:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Detect labels that are useful for grouping, with their cardinality
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`detectedLabels`, each with `label` and `cardinality`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/detected_fields:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Detect fields, with their type, parser and cardinality
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/line_limit"}, {$ref: "#/components/parameters/most"}, {$ref: "#/components/parameters/fields"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`fields`, and `warnings` if not every line was read.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/detected_field/{name}/values:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List the values of a field
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/field"}, {$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/line_limit"}, {$ref: "#/components/parameters/most"}, {$ref: "#/components/parameters/fields"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`values`, and `warnings` if not every line was read.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{path: /loki/api/v1/detected_field/status/values, params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/drilldown-limits:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Get the limits for Grafana's Logs Drilldown
      x-roles: [query-frontend]
      x-form: true
      responses: {"200": {description: "The tenant's limits, and the supported Drilldown features.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /config/tenant/v1/limits:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Get the tenant's limits
      x-roles: [query-frontend]
      responses: {"200": {description: "A fixed list of the tenant's limits on pushes, queries and rules, as YAML. Where the user has a tighter limit, it shows that one. It has no receivers, ingestion rules or blocked queries.", content: {text/plain: {}}}}
      x-examples: [{params: {}, status: 200}]
  /api/prom/query:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: Run a log query (legacy, for Grafana before 6.5)
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/regexp"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/direction"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`streams` with `labels` and `entries`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /api/prom/label:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List label names (legacy)
      x-roles: [query-frontend]
      x-form: true
      responses: {"200": {description: "`values`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /api/prom/label/{name}/values:
    x-needs: query
    get:
      tags: [Labels and fields]
      summary: List the values of a label (legacy)
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/label"}, {$ref: "#/components/parameters/noOptimizations"}]
      responses: {"200": {description: "`values`.", content: {application/json: {}}}}
      x-examples: [{path: /api/prom/label/app/values, params: {}, status: 200}]

  /loki/api/v1/rules:
    x-needs: rules
    x-paths: [/api/prom/rules]
    get:
      tags: [Rules and alerts]
      summary: List the tenant's rule groups
      x-roles: [ruler]
      parameters: [{name: labels, in: query, schema: {type: string}, description: "`name:value,name:value`: only rules with these labels."}]
      responses: {"200": {description: "Groups by namespace, as YAML.", content: {application/yaml: {}}}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{params: {}, status: 404}]
  /loki/api/v1/rules/{namespace}:
    x-needs: rules
    x-paths: ["/api/prom/rules/{namespace}"]
    parameters: [{$ref: "#/components/parameters/namespace"}]
    get:
      tags: [Rules and alerts]
      summary: List the rule groups of a namespace
      x-roles: [ruler]
      parameters:
        - {name: format, in: query, schema: {type: string, enum: [yaml, json], default: yaml}, description: "The format of the response."}
        - {name: versions, in: query, schema: {type: boolean, default: false}, description: "With `format=json`, `true` adds each group's `version`."}
      responses: {"200": {description: "The groups.", content: {application/yaml: {}, application/json: {}}}, "404": {$ref: "#/components/responses/gone"}}
    post:
      tags: [Rules and alerts]
      summary: Create or replace a rule group
      x-roles: [ruler]
      parameters: [{name: version, in: query, schema: {type: string}, description: "Stores the group only if it has this version, or with `none` only if it is new. The response then has the new `version`. Two rulers that store at the same moment do not notice each other."}]
      requestBody: {required: true, content: {application/yaml: {schema: {type: string}}}}
      responses: {"202": {description: "Accepted. It takes effect at the ruler's next poll.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}, "405": {description: "Rules are read from files in `ruler.storage.local.directory`."}, "409": {description: "The stored group does not have this `version`."}}
      x-examples:
        - path: /loki/api/v1/rules/shop
          type: application/yaml
          body: '{name: errors, rules: [{alert: Errors, expr: ''sum(count_over_time({app="web"} |= "error" [5m])) > 10'', for: 5m}]}'
          status: 202
    delete:
      tags: [Rules and alerts]
      summary: Delete all rule groups of a namespace
      x-roles: [ruler]
      responses: {"202": {description: "Removed.", content: {application/json: {}}}, "404": {$ref: "#/components/responses/gone"}}
  /loki/api/v1/rules/{namespace}/{group}:
    x-needs: rules
    x-paths: ["/api/prom/rules/{namespace}/{group}"]
    parameters: [{$ref: "#/components/parameters/namespace"}, {$ref: "#/components/parameters/group"}]
    get:
      tags: [Rules and alerts]
      summary: Get a rule group
      x-roles: [ruler]
      responses: {"200": {description: "YAML.", content: {application/yaml: {}}}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{path: /loki/api/v1/rules/shop/errors, params: {}, status: 200}]
    delete:
      tags: [Rules and alerts]
      summary: Delete a rule group
      x-roles: [ruler]
      parameters:
        - {name: group, in: query, schema: {type: string}, description: "Replaces the name in the path, which cannot be `.` or `..`."}
        - {name: version, in: query, schema: {type: string}, description: "Deletes the group only if it has this version."}
      responses: {"202": {description: "Removed.", content: {application/json: {}}}, "404": {$ref: "#/components/responses/gone"}, "409": {description: "The stored group does not have this `version`."}}
      x-examples: [{path: /loki/api/v1/rules/shop/errors, status: 202}]
  /loki/api/v1/rules/{namespace}/{group}/mute:
    x-needs: rules
    parameters: [{$ref: "#/components/parameters/namespace"}, {$ref: "#/components/parameters/group"}]
    post:
      tags: [Rules and alerts]
      summary: Mute or unmute an alerting rule
      description: Keeps the rule's alerts from the webhook, in place of any earlier mute. A tenant has up to 500 mutes.
      x-roles: [ruler]
      parameters:
        - {name: alert, in: query, required: true, schema: {type: string}, description: "The name of the alerting rule."}
        - {name: duration, in: query, required: true, schema: {type: string}, description: "The length of the mute, such as `2h`, and at most `30d`. `0` ends it."}
        - {name: group, in: query, schema: {type: string}, description: "Replaces the name in the path, which cannot be `.` or `..`."}
      responses:
        "200": {description: "`data` has `until`, and `by` if the server has users. It is `null` after an end.", content: {application/json: {}}}
        "400": {description: "The duration is invalid, the tenant has no webhook, or a limit is reached."}
        "404": {description: "The user sees no such rule."}
        "503": {description: "The bucket is unavailable."}
  /prometheus/api/v1/rules:
    x-needs: rules
    get:
      tags: [Rules and alerts]
      summary: List rules and their state, in Prometheus' format
      x-roles: [ruler]
      parameters:
        - {name: type, in: query, schema: {type: string, enum: [alert, record]}, description: "Only rules of this type."}
        - {name: "rule_name[]", in: query, schema: {type: array, items: {type: string}}, description: "Only rules of these names."}
        - {name: "rule_group[]", in: query, schema: {type: array, items: {type: string}}, description: "Only these groups."}
        - {name: "file[]", in: query, schema: {type: array, items: {type: string}}, description: "Only these namespaces."}
        - {name: "match[]", in: query, schema: {type: array, items: {type: string}}, description: "Only rules whose labels match one of these selectors."}
        - {name: exclude_alerts, in: query, schema: {type: boolean, default: false}, description: "Omits alerts."}
        - {name: group_limit, in: query, schema: {type: integer}, description: "Maximum number of groups per response. `groupNextToken` identifies the next page."}
        - {name: group_next_token, in: query, schema: {type: string}, description: "`groupNextToken` of the previous response."}
      responses: {"200": {description: "`groups`. A rule has a `warning` if its last evaluation may have lacked lines. It may also have a `mute` (`by`, `until`), its last ten `stateChanges` (`time`, `state`), newest first, and the `lastFailure` of the last day (`time`, `error`). `deliveries` has the last delivery to each receiver of alerts: its `receiver`, `accepted`, `result` and `time`, and for a webhook the messages that are `waiting` or `given_up`. A user with a selector does not get `waiting`.", content: {application/json: {}}}, "400": {description: "Invalid parameter.", content: {application/json: {}}}}
      x-examples: [{params: {type: alert}, status: 200}]
  /prometheus/api/v1/alerts:
    x-needs: rules
    get:
      tags: [Rules and alerts]
      summary: List pending and firing alerts
      x-roles: [ruler]
      responses: {"200": {description: "`alerts`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/alerts/test:
    x-needs: rules
    get:
      tags: [Rules and alerts]
      summary: Tell whether the tenant's alerts have receivers
      x-roles: [ruler]
      responses: {"200": {description: "`has_receivers`, `has_webhook`, and the default `evaluation_interval` in seconds.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Rules and alerts]
      summary: Send the alert `SkaldTestMessage` to the tenant's receivers
      x-roles: [ruler]
      responses:
        "202": {description: "`deliveries` has its result at each receiver, after a wait of at most 12 seconds.", content: {application/json: {}}}
        "400": {description: "The tenant has no receiver."}
        "429": {description: "The last one is less than 30 seconds old."}
  /loki/api/v1/searches:
    x-needs: query
    get:
      tags: [Rules and alerts]
      summary: List the saved searches that are within the user's selector
      x-roles: [ruler]
      responses: {"200": {description: "`data` has the `name` and the `query` of each, and its `range` if one was saved.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/searches/{name}:
    x-needs: rules
    parameters: [{name: name, in: path, required: true, description: "The name of the search.", schema: {type: string}}]
    post:
      tags: [Rules and alerts]
      summary: Save a search, or replace it
      description: The body is a log query, to which the user's selector is added. A tenant has up to 200, of 16 KiB each.
      x-roles: [ruler]
      parameters:
        - {name: from, in: query, schema: {type: string}, description: "Start of the time range to keep with the search: milliseconds since the epoch, or a relative time such as `now-7d`."}
        - {name: to, in: query, schema: {type: string}, description: "End of that range. It is required with `from`."}
        - {name: columns, in: query, schema: {type: string}, description: "The fields of the web UI's table, with commas between them."}
        - {name: split, in: query, schema: {type: string}, description: "The field that splits the web UI's chart."}
        - {name: order, in: query, schema: {type: string}, description: "`oldest` shows the oldest line first."}
        - {name: view, in: query, schema: {type: string}, description: "`patterns` shows patterns in place of lines."}
      requestBody: {required: true, content: {text/plain: {}}}
      responses:
        "204": {description: "It is saved."}
        "400": {description: "The name, the query or the time range is invalid, or a limit is reached."}
    delete:
      tags: [Rules and alerts]
      summary: Delete a saved search
      x-roles: [ruler]
      responses:
        "204": {description: "It is deleted."}
        "404": {description: "The user sees no search of this name."}
  /ruler/checkpoint:
    x-needs: ruler
    get:
      tags: [Rules and alerts]
      summary: Read the state of all groups that this ruler knows, for other rulers
      x-roles: [ruler]
      responses:
        "200": {description: "A checkpoint.", content: {application/octet-stream: {}}}
        "403": {description: "The caller is not a ruler of this cluster."}
  /ruler/relay:
    x-needs: ruler
    post:
      tags: [Rules and alerts]
      summary: Post alerts to a configured receiver, for a ruler that cannot reach it
      x-roles: [ruler]
      responses:
        "200": {description: "`null`, or the receiver's refusal.", content: {application/json: {}}}
        "403": {description: "The caller is not a ruler of this cluster."}
        "404": {description: "This ruler has no such receiver."}
  /ruler/mutes:
    x-needs: ruler
    post:
      tags: [Rules and alerts]
      summary: Read the mutes from the bucket, for a ruler that has changed one
      x-roles: [ruler]
      responses:
        "204": {description: "The attempt has ended."}
        "403": {description: "The caller is not a ruler of this cluster."}
  /ruler/groups:
    x-needs: ruler
    get:
      tags: [Rules and alerts]
      summary: List the groups that this ruler evaluates, for other rulers
      x-roles: [ruler]
      responses: {"200": {description: "Groups.", content: {application/json: {}}}}
  /ruler/deliveries:
    x-needs: ruler
    get:
      tags: [Rules and alerts]
      summary: List this ruler's last delivery to each of the tenant's receivers, for other rulers
      x-roles: [ruler]
      responses: {"200": {description: "Deliveries.", content: {application/json: {}}}}

  /loki/api/v1/delete:
    x-needs: delete
    post:
      tags: [Deleting lines]
      summary: Create a delete request
      x-methods: [put]
      description: >-
        Queries hide the lines immediately. They are removed after `compactor.delete_request_cancel_period`. A line on which
        a stage fails is spared, unless the query asks for it, as with `__error__!=""`. Requires
        `compactor.retention_enabled`. Parameters are read from the URL.
      x-roles: [compactor]
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {name: start, in: query, required: true, schema: {type: string}, description: "Start of the range, as ten-digit Unix seconds or RFC 3339."}
        - {name: end, in: query, schema: {type: string}, description: "End of the range. Default: now."}
        - {name: max_interval, in: query, schema: {type: string}, description: "Validated as in Loki, but has no effect."}
      responses:
        "204": {description: "Accepted. `X-Delete-Request-Id` contains the request's id."}
        "400": {$ref: "#/components/responses/wrong"}
        "403": {description: "`limits_config.deletion_mode` is `disabled`."}
        "404": {description: "Retention is not enabled."}
        "503": {description: "The compactor is not ready. Send the request again later."}
    get:
      tags: [Deleting lines]
      summary: List the tenant's delete requests and their status
      x-roles: [compactor]
      responses: {"200": {description: "Requests.", content: {application/json: {}}}, "404": {description: "Retention is not enabled."}}
    delete:
      tags: [Deleting lines]
      summary: Cancel a delete request
      x-roles: [compactor]
      parameters:
        - {name: request_id, in: query, required: true, schema: {type: string}, description: "Id of the request."}
        - {name: force, in: query, schema: {type: boolean, default: false}, description: "Cancels even after the cancel period. Lines already removed are not restored."}
      responses:
        "204": {description: "Cancelled."}
        "400": {description: "Too late to cancel."}
        "404": {$ref: "#/components/responses/gone"}
        "503": {description: "The compactor is not ready."}

  /flush:
    x-needs: operate
    post:
      tags: [Cluster operations]
      summary: Start flushing an ingester to the object store
      x-methods: [get]
      description: Responds without waiting for the flush.
      x-roles: [ingester]
      responses: {"204": {description: "The flush has started."}}
      x-examples: [{status: 204}]
  /flush/tenant:
    x-needs: operate
    post:
      tags: [Cluster operations]
      summary: Flush one tenant's lines, and wait for completion
      x-roles: [ingester]
      parameters: [{name: streams, in: query, schema: {type: string}, description: "A stream selector. Default: all streams."}]
      responses: {"204": {description: "The lines are in the object store."}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{status: 204}]
  /ingester/shutdown:
    x-needs: operate
    post:
      tags: [Cluster operations]
      summary: Flush an ingester and terminate its process
      x-methods: [get]
      description: Responds when the ingester has shut down.
      x-roles: [ingester]
      parameters:
        - {name: flush, in: query, schema: {type: boolean, default: true}, description: "If false, its rows stay in the write-ahead log."}
        - {name: delete_ring_tokens, in: query, schema: {type: boolean, default: false}, description: "If true, its ring tokens are not reused."}
        - {name: terminate, in: query, schema: {type: boolean, default: true}, description: "If false, the process keeps running without an ingester."}
      responses: {"204": {description: "Success."}, "503": {description: "The ingester is already shutting down."}}
  /ingester/prepare_shutdown:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Check whether the next shutdown will flush everything and leave the ring
      x-roles: [ingester]
      responses: {"200": {description: "`set` or `unset`.", content: {text/plain: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Prepare an ingester for scale-down
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
    delete:
      tags: [Cluster operations]
      summary: Cancel the preparation for scale-down
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
  /ingester/read_only:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Check whether an ingester is read-only
      x-roles: [ingester]
      responses: {"200": {description: "`set` or `unset`.", content: {text/plain: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Make an ingester read-only, so that new lines go to others
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
    delete:
      tags: [Cluster operations]
      summary: Make an ingester writable again
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
  /compactor/run:
    x-needs: operate
    post:
      tags: [Cluster operations]
      summary: Run all due folds, merges and removals, and wait for completion
      x-roles: [compactor]
      parameters:
        - {name: final, in: query, schema: {type: boolean}, description: "Also merge the sections of earlier folds that would wait 15 minutes for more lines. Use it after the last push of a backfill, until the status is 204."}
      responses: {"200": {description: "A summary of the work done.", content: {application/json: {}}}, "204": {description: "There was nothing to do."}}
  /compactor/rewrite:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Count the sections that have another segment format than the compactor writes
      x-roles: [compactor]
      parameters:
        - {name: format, in: query, schema: {type: integer}, description: "The format that the compactor must write. Default: any."}
        - {name: start, in: query, schema: {type: string}, description: "Only sections with lines from this time on, in Unix seconds or RFC 3339."}
        - {name: end, in: query, schema: {type: string}, description: "Only sections with lines before this time."}
      responses: {"200": {description: "The `format`, and the sections that are `done`, `left`, `unfolded` in another format, and `unreadable`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}, "409": {description: "The compactor writes another format."}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Rewrite the oldest few objects of another segment format
      description: "`skaldctl bucket rewrite` repeats this request at a bounded rate."
      x-roles: [compactor]
      parameters:
        - {name: format, in: query, schema: {type: integer}, description: "The format that the compactor must write. Default: any."}
        - {name: start, in: query, schema: {type: string}, description: "Only sections with lines from this time on, in Unix seconds or RFC 3339."}
        - {name: end, in: query, schema: {type: string}, description: "Only sections with lines before this time."}
      responses: {"200": {description: "The counts after this step, and the sections that it has `rewritten`. `is_lost` says that it was discarded and can be repeated.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}, "409": {description: "The compactor writes another format."}}
      x-examples: [{params: {}, status: 200}]
  /compactor/retention:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Preview the effect of retention, by tenant
      x-roles: [compactor]
      parameters: [{name: at, in: query, schema: {type: string}, description: "Time to preview. Default: now."}]
      responses: {"200": {description: "Lines and bytes that would be removed and kept, the `oldest` line that stays, the `cutoff` of retention by size, and the `pending` changes, each with its ID in `change`, its `removal_at`, and its `cause`: `changed`, `undone`, or `unrecorded` if the earlier settings are unknown. For a filesystem store also the `disk`. A `warning` tells of a nearly full disk, or of lines that could not be read.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Apply pending changes of retention now, in all compactors
      x-roles: [compactor]
      parameters: [{name: changes, in: query, required: true, schema: {type: string}, description: "IDs of changes from the preview, separated by commas."}]
      responses: {"204": {description: "The compactors remove the hidden lines in their next round."}, "400": {$ref: "#/components/responses/wrong"}, "409": {description: "An ID does not name the current settings. Nothing is applied."}, "503": {description: "Another compactor has failed, or has other settings. The request can be repeated."}}
      x-examples: [{params: {changes: 3f9a0c11d2e4}, status: 409}]

  /ring:
    x-needs: operate
    x-paths: [/distributor/ring, /indexgateway/ring, /compactor/ring, /scheduler/ring, /ruler/ring]
    get:
      tags: [Cluster operations]
      summary: Show this process's view of the ingester ring
      description: Every role has a ring, and each ring has a page like this one.
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Forget a member that will not return
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {forget: {type: string, description: "The member's instance id."}}}}}}
      responses: {"303": {description: "Forgotten. Redirects to the page."}, "400": {$ref: "#/components/responses/wrong"}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{type: application/x-www-form-urlencoded, body: forget=nobody, status: 404}]
  /memberlist:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: List gossip members and the ring's stores
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]

  /queries:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: List a frontend's running queries
      x-roles: [query-frontend]
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Cluster operations]
      summary: Cancel a running query
      x-roles: [query-frontend]
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {cancel: {type: integer, description: "The query's `id`."}}}}}}
      responses: {"303": {description: "Cancelled. Redirects to the page."}, "404": {description: "The query has already finished."}}
      x-examples: [{type: application/x-www-form-urlencoded, body: cancel=1, status: 404}]
  /tenants/refusals:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Report refused and dropped lines, for all tenants
      x-roles: [query-frontend]
      parameters: [{$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/largest"}]
      responses: {"200": {description: "As for `/loki/api/v1/refusals`, without labels. Pushes that were refused for their credentials or tenant have an empty `tenant`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {since: 24h}, status: 200}]
  /tenants/usage:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Report bytes received, stored and read, for all tenants
      x-roles: [query-frontend]
      parameters: [{$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/usageStep"}, {$ref: "#/components/parameters/largest"}]
      responses: {"200": {description: "As for `/loki/api/v1/usage`, without labels.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {since: 30d}, status: 200}]
  /tenants:
    x-needs: operate
    get:
      tags: [Cluster operations]
      summary: Show each tenant's pushes, storage and queries
      description: >-
        Pushes and queries are counted since this process started. `stored_lines` and `stored_bytes` cover the whole bucket,
        including duplicates that are not folded yet. They are `null` while no index gateway reports them.
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]

  /status:
    x-needs: operate
    get:
      tags: [Process status]
      summary: Say what is wrong with the cluster
      description: >-
        The page begins with a verdict and a table of all processes, and goes on with the figures and the pages of this
        process. With `Accept: application/json`, the response has only `state` (`ok`, `changing` or `failing`), `verdict`,
        `runbook`, `missing_roles` and `processes`. The status is 200 whatever the verdict.
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]
  /ready:
    x-needs: none
    get:
      tags: [Process status]
      summary: Check whether this process is ready
      responses: {"200": {$ref: "#/components/responses/text"}, "503": {description: "Not ready. The message gives the reason."}}
      x-examples: [{params: {}, status: 200}]
  /services:
    x-needs: operate
    get:
      tags: [Process status]
      summary: List services and their states
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {}, status: 200}]
  /config:
    x-needs: operate
    get:
      tags: [Process status]
      summary: Show the configuration, without secrets
      parameters: [{name: mode, in: query, schema: {type: string, enum: [diff, defaults]}, description: "Shows only the differences from the defaults, or the defaults."}]
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {mode: diff}, status: 200}]
  /metrics:
    x-needs: metrics
    get:
      tags: [Process status]
      summary: Get Prometheus metrics
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {}, status: 200}]
  /log_level:
    x-needs: operate
    get:
      tags: [Process status]
      summary: Get the log level
      responses: {"200": {description: "A sentence in `message`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Process status]
      summary: Set the log level until the process exits
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {log_level: {type: string, enum: [trace, debug, info, warn, error]}}}}}}
      responses: {"200": {description: "Changed.", content: {application/json: {}}}, "400": {description: "Unknown level.", content: {application/json: {}}}}
      x-examples: [{type: application/x-www-form-urlencoded, body: log_level=info, status: 200}]
  /loki/api/v1/status/buildinfo:
    x-needs: login
    get:
      tags: [Process status]
      summary: Get the version
      responses: {"200": {description: "`version`, `revision` and more.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/status/notices:
    x-needs: login
    get:
      tags: [Process status]
      summary: List what the start has found
      responses: {"200": {description: "`notices`, each with `kind`, `text` and `remedy`: Loki's data in the store, tenants that a configuration file has turned on, or a retention period below a day of the request's tenant. `skaldctl` is the command that starts the client.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/example:
    x-needs: login
    get:
      tags: [Process status]
      summary: Get the example logs
      x-roles: [query-frontend]
      description: Generates the incident of Getting started, which ends now. Nothing is stored.
      responses: {"200": {description: "A body for `POST /loki/api/v1/push`. Its streams have the label `env` with the value `example`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/whoami:
    x-needs: login
    get:
      tags: [Process status]
      summary: Get the authenticated user
      responses: {"200": {description: "`user`, `tenants`, `rights` and `selectors`; without users, `user` is `null`. `request_tenants` lists the tenants that this request stands for. Two addresses with a common entry in `ingester_ids` lead to one cluster.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /.well-known/oauth-protected-resource:
    x-needs: none
    x-paths: [/.well-known/oauth-protected-resource/mcp]
    get:
      tags: [Process status]
      summary: Find the identity provider
      responses:
        "200": {description: "Protected resource metadata (RFC 9728). `authorization_servers` holds `auth.jwt.issuer`.", content: {application/json: {}}}
        "404": {description: "`auth.jwt.issuer` is not set."}
      x-examples: [{params: {}, status: 404}]
  /openapi.json:
    x-needs: login
    get:
      tags: [Process status]
      summary: Get this API description
      responses: {"200": {description: "OpenAPI 3.0.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
