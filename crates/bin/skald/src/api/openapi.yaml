# Every path that a Skald process answers over HTTP. `/openapi.json` serves it, and `docs/http-api.md` is written from it.
#
# Beside OpenAPI's own keys:
#   x-roles      which roles answer; without it every process does
#   x-needs      at a path, where there are users: a right, any `login`, being a `ruler`, or `none`
#   x-form       a GET whose parameters can also come as the form of a POST
#   x-methods    methods that do the same
#   x-paths      paths that do the same
#   x-examples   requests that the documentation shows and the tests send, in the order of this file; NOW
#                is that instant, as nanoseconds since 1970
openapi: 3.0.3
info:
  title: Skald
  version: "1"
  description: >-
    Loki's HTTP API, and what operators need. Errors are texts that say what is wrong and which setting decides it.
    Where `auth_enabled` is on, `X-Scope-OrgID` names the tenant. Where there are users, a request without a login gets 401,
    and one without the right or the tenant 403. Times are seconds or nanoseconds since 1970, or RFC 3339.
tags:
  - name: Pushing lines
  - name: Asking for lines and numbers
  - name: Looking around
  - name: Rules and alerts
  - name: Deleting lines
  - name: Running a cluster
  - name: Every process
security: [{tenant: []}, {}, {basic: []}, {bearer: []}, {basic: [], tenant: []}, {bearer: [], tenant: []}]

components:
  securitySchemes:
    tenant: {type: apiKey, in: header, name: X-Scope-OrgID, description: "The tenant; queries may name several as `a|b` with `querier.multi_tenant_queries_enabled`."}
    basic: {type: http, scheme: basic, description: "A name of `auth.users_file`, with its password or one of its tokens."}
    bearer: {type: http, scheme: bearer, description: "A token of `auth.users_file`, or a JWT of `auth.jwt`."}
  parameters:
    query: {name: query, in: query, required: true, schema: {type: string}, description: "LogQL"}
    selector: {name: query, in: query, schema: {type: string}, description: "A selector such as `{app=\"web\"}`; without it all streams."}
    start: {name: start, in: query, schema: {type: string}, description: "First instant; an hour before `end` by default."}
    end: {name: end, in: query, schema: {type: string}, description: "Last instant; now by default."}
    since: {name: since, in: query, schema: {type: string}, description: "Instead of `start`: a duration before `end`."}
    step: {name: step, in: query, schema: {type: string}, description: "Between two points: a duration or seconds. By default a 250th of the range, at least a second."}
    limit: {name: limit, in: query, schema: {type: integer, default: 100}, description: "The most lines; ignored by metric queries."}
    direction: {name: direction, in: query, schema: {type: string, enum: [backward, forward], default: backward}, description: "Newest or oldest lines first."}
    explain: {name: explain, in: query, schema: {type: string, enum: ["true"]}, description: "Adds how the query was run and what it cost, as text in `data.stats.explanation`."}
    regexp: {name: regexp, in: query, schema: {type: string}, description: "One more filter of lines."}
    label: {name: name, in: path, required: true, schema: {type: string}, description: "The label."}
    field: {name: name, in: path, required: true, schema: {type: string}, description: "The field."}
    namespace: {name: namespace, in: path, required: true, schema: {type: string}, description: "A name for some groups, as a file is."}
    group: {name: group, in: path, required: true, schema: {type: string}, description: "The group."}
    line_limit: {name: line_limit, in: query, schema: {type: integer, default: 100}, description: "How many of the newest lines are looked at in any case, however large the range."}
    most: {name: limit, in: query, schema: {type: integer, default: 1000}, description: "The most fields or values."}
    volumes: {name: limit, in: query, schema: {type: integer, default: 100}, description: "The most series, the largest first."}
    targetLabels: {name: targetLabels, in: query, schema: {type: string}, description: "Add up by these labels, separated by commas; by those of the selector without it."}
    aggregateBy: {name: aggregateBy, in: query, schema: {type: string, enum: [series, labels], default: series}, description: "Whether volumes belong to values or to names of labels."}
  responses:
    lines: {description: "`data.resultType` is `streams`, `matrix`, `vector` or `scalar`, as the query is; `data.stats` says what it cost.", content: {application/json: {schema: {$ref: "#/components/schemas/Result"}}}}
    names: {description: "Names or values in `data`, in order.", content: {application/json: {schema: {$ref: "#/components/schemas/Names"}}}}
    done: {description: "Done."}
    wrong: {description: "The request is wrong; the text says where.", content: {text/plain: {schema: {type: string}}}}
    gone: {description: "There is none of that name.", content: {text/plain: {schema: {type: string}}}}
    late: {description: "It took longer than `limits_config.query_timeout`.", content: {text/plain: {schema: {type: string}}}}
    text: {description: "A page of text.", content: {text/plain: {schema: {type: string}}}}
    page: {description: "A page for people, or JSON where `Accept` asks for it.", content: {text/html: {}, application/json: {}}}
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
                  values: {type: array, items: {type: array, items: {}}, description: "Pairs: nanoseconds as text and a line, or seconds and a number as text."}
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
              values: {type: array, items: {type: array, items: {}}, description: "Nanoseconds since 1970 as text, the line, and an object of structured metadata, which may be missing."}

paths:
  /loki/api/v1/push:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Stores lines
      description: >-
        As JSON, or as protobuf compressed with snappy (what Promtail and Alloy send). `Content-Encoding` may be `gzip`,
        `deflate`, `zstd` or `snappy`. What can't be stored is refused alone: the rest is there all the same.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Push"}}, application/x-protobuf: {}}}
      responses:
        "204": {description: "Everything is stored, on the disks of a majority of the ingesters that hold it."}
        "260": {description: "Nothing is stored, and agents drop the lines: `limits_config.block_ingestion_until`."}
        "400": {description: "Some lines, or all, are refused for good; the text says how many and why."}
        "413": {description: "Larger than `distributor.max_recv_msg_size`, or than could ever pass `limits_config.ingestion_burst_size_mb`."}
        "422": {description: "The body holds nothing that is a push."}
        "429": {description: "Too fast: send it again after `Retry-After`."}
        "500": {description: "Too few ingesters answer: send it again."}
        "503": {description: "Too much at once: send it again after `Retry-After`."}
      x-examples:
        - {type: application/json, body: '{"streams":[{"stream":{"app":"web"},"values":[["NOW","level=info msg=\"GET /cart\" status=200 took=12ms"]]}]}', status: 204}
  /api/prom/push:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Stores lines, as old agents send them
      description: The older form names labels as text, `{"streams":[{"labels":"{app=\"web\"}","entries":[{"ts":"…","line":"…"}]}]}`; the newer one is taken as well.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/json: {}, application/x-protobuf: {}}}
      responses: {"204": {description: "Stored."}, "400": {description: "Refused, as above."}}
      x-examples:
        - {type: application/json, body: '{"streams":[{"labels":"{app=\"old\"}","entries":[{"ts":"2026-01-02T03:04:05Z","line":"too old by default"}]}]}', status: 400}
  /otlp/v1/logs:
    x-needs: push
    post:
      tags: [Pushing lines]
      summary: Stores logs of OpenTelemetry
      description: >-
        `ExportLogsServiceRequest` as protobuf or JSON. `limits_config.otlp_config` says which attributes become labels.
        The gRPC service of OpenTelemetry is on the same port.
      x-roles: [distributor]
      requestBody: {required: true, content: {application/json: {}, application/x-protobuf: {}}}
      responses:
        "200": {description: "Stored; `partialSuccess` says how many were refused, and why."}
        "400": {description: "Nothing of it could be stored, and never will be."}
        "429": {description: "Too fast: send it again after `Retry-After`."}
        "503": {description: "Send it again."}
      x-examples:
        - type: application/json
          body: '{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeLogs":[{"logRecords":[{"timeUnixNano":"NOW","severityText":"ERROR","body":{"stringValue":"payment refused"}}]}]}]}'
          status: 200

  /loki/api/v1/query_range:
    x-needs: query
    get:
      tags: [Asking for lines and numbers]
      summary: Lines, or numbers over time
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
        - {name: interval, in: query, schema: {type: string}, description: "At most one line of a stream in each such duration."}
        - {$ref: "#/components/parameters/explain"}
      responses:
        "200": {$ref: "#/components/responses/lines"}
        "400": {$ref: "#/components/responses/wrong"}
        "504": {$ref: "#/components/responses/late"}
      x-examples:
        - {params: {query: '{app="web"} |= "cart"', since: 1h}, status: 200}
        - {params: {query: 'sum by (app) (count_over_time({app=~".+"}[1m]))', since: 1h, step: 1m}, status: 200}
  /loki/api/v1/query:
    x-needs: query
    get:
      tags: [Asking for lines and numbers]
      summary: Numbers at one instant
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {name: time, in: query, schema: {type: string}, description: "The instant; now by default."}
        - {$ref: "#/components/parameters/explain"}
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
      tags: [Asking for lines and numbers]
      summary: Lines as they come, over a websocket
      description: Messages are `{"streams":[…],"dropped_entries":[…]}`. Frontends pass tails on to `frontend.tail_proxy_url`.
      x-roles: [querier, query-frontend]
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/limit"}
        - {name: delay_for, in: query, schema: {type: integer, default: 0, maximum: 5}, description: "Seconds to wait for lines that arrive late."}
        - {$ref: "#/components/parameters/regexp"}
        - {name: categorize_labels, in: query, schema: {type: boolean, default: false}, description: "Keeps labels of streams, structured metadata and parsed fields apart, for browsers, which cannot ask for it by header."}
      responses: {"101": {description: "The websocket is open."}, "400": {$ref: "#/components/responses/wrong"}}
  /loki/api/v1/format_query:
    x-needs: login
    get:
      tags: [Asking for lines and numbers]
      summary: A query, laid out for people
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}]
      responses: {"200": {description: "The text in `data`.", content: {application/json: {}}}, "400": {description: "It is no query; `error` says where.", content: {application/json: {}}}}
      x-examples:
        - {params: {query: 'sum(rate({app="web"}|="x"[5m]))'}, status: 200}

  /loki/api/v1/labels:
    x-needs: query
    x-paths: [/loki/api/v1/label]
    get:
      tags: [Looking around]
      summary: Names of labels
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/selector"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
      responses: {"200": {$ref: "#/components/responses/names"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/label/{name}/values:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Values of a label
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {$ref: "#/components/parameters/label"}
        - {$ref: "#/components/parameters/selector"}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
      responses: {"200": {$ref: "#/components/responses/names"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{path: /loki/api/v1/label/app/values, params: {}, status: 200}]
  /loki/api/v1/series:
    x-needs: query
    x-paths: [/api/prom/series]
    get:
      tags: [Looking around]
      summary: Streams, as sets of labels
      x-roles: [query-frontend]
      x-form: true
      parameters:
        - {name: "match[]", in: query, schema: {type: array, items: {type: string}}, description: "Selectors, one of which must match; without any all streams."}
        - {$ref: "#/components/parameters/start"}
        - {$ref: "#/components/parameters/end"}
        - {$ref: "#/components/parameters/since"}
      responses: {"200": {description: "Sets of labels in `data`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {"match[]": '{app="web"}'}, status: 200}]
  /loki/api/v1/index/stats:
    x-needs: query
    get:
      tags: [Looking around]
      summary: How much a selector stands for
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}]
      responses: {"200": {description: "`streams`, `chunks`, `entries` and `bytes`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/index/volume:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Bytes of lines by label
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
      responses: {"200": {$ref: "#/components/responses/lines"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app=~".+"}', targetLabels: app}, status: 200}]
  /loki/api/v1/index/volume_range:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Bytes of lines by label, over time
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
      responses: {"200": {$ref: "#/components/responses/lines"}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app=~".+"}', step: 10m}, status: 200}]
  /loki/api/v1/patterns:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Patterns of lines, with their counts over time
      description: Each `pattern` works behind `|>` in a query, and finds the lines counted for it unless `warnings` says that counts are scaled up.
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/step"}]
      responses: {"200": {description: "`pattern`, `level` and `samples` of each.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/detected_labels:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Labels that are worth grouping by, with their numbers of values
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/selector"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}]
      responses: {"200": {description: "`detectedLabels`, each with `label` and `cardinality`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/detected_fields:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Fields of the lines of a range, with type, parser and number of values
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/line_limit"}, {$ref: "#/components/parameters/most"}]
      responses: {"200": {description: "`fields`; `warnings` where not every line was read.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/detected_field/{name}/values:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Values of a field in a range
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/field"}, {$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/since"}, {$ref: "#/components/parameters/line_limit"}, {$ref: "#/components/parameters/most"}]
      responses: {"200": {description: "`values`; `warnings` where not every line was read.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{path: /loki/api/v1/detected_field/status/values, params: {query: '{app="web"}'}, status: 200}]
  /loki/api/v1/drilldown-limits:
    x-needs: query
    get:
      tags: [Looking around]
      summary: What Grafana's Logs Drilldown may do
      x-roles: [query-frontend]
      x-form: true
      responses: {"200": {description: "Limits of the tenant, and which parts of Drilldown work.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /api/prom/query:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Lines, as Grafana before 6.5 asks for them
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/query"}, {$ref: "#/components/parameters/regexp"}, {$ref: "#/components/parameters/start"}, {$ref: "#/components/parameters/end"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/direction"}]
      responses: {"200": {description: "`streams` with `labels` and `entries`.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {query: '{app="web"}'}, status: 200}]
  /api/prom/label:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Names of labels, in the older form
      x-roles: [query-frontend]
      x-form: true
      responses: {"200": {description: "`values`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /api/prom/label/{name}/values:
    x-needs: query
    get:
      tags: [Looking around]
      summary: Values of a label, in the older form
      x-roles: [query-frontend]
      x-form: true
      parameters: [{$ref: "#/components/parameters/label"}]
      responses: {"200": {description: "`values`.", content: {application/json: {}}}}
      x-examples: [{path: /api/prom/label/app/values, params: {}, status: 200}]

  /loki/api/v1/rules:
    x-needs: rules
    x-paths: [/api/prom/rules]
    get:
      tags: [Rules and alerts]
      summary: The tenant's groups of rules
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
      summary: Groups of one namespace
      x-roles: [ruler]
      responses: {"200": {description: "YAML.", content: {application/yaml: {}}}, "404": {$ref: "#/components/responses/gone"}}
    post:
      tags: [Rules and alerts]
      summary: Adds a group, or replaces the one of its name
      x-roles: [ruler]
      requestBody: {required: true, content: {application/yaml: {schema: {type: string}}}}
      responses: {"202": {description: "It holds from the ruler's next look on.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}, "405": {description: "The rules are files: `ruler.storage.local.directory`."}}
      x-examples:
        - path: /loki/api/v1/rules/shop
          type: application/yaml
          body: '{name: errors, rules: [{alert: Errors, expr: ''sum(count_over_time({app="web"} |= "error" [5m])) > 10'', for: 5m}]}'
          status: 202
    delete:
      tags: [Rules and alerts]
      summary: Removes all groups of a namespace
      x-roles: [ruler]
      responses: {"202": {description: "Removed.", content: {application/json: {}}}, "404": {$ref: "#/components/responses/gone"}}
  /loki/api/v1/rules/{namespace}/{group}:
    x-needs: rules
    x-paths: ["/api/prom/rules/{namespace}/{group}"]
    parameters: [{$ref: "#/components/parameters/namespace"}, {$ref: "#/components/parameters/group"}]
    get:
      tags: [Rules and alerts]
      summary: One group
      x-roles: [ruler]
      responses: {"200": {description: "YAML.", content: {application/yaml: {}}}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{path: /loki/api/v1/rules/shop/errors, params: {}, status: 200}]
    delete:
      tags: [Rules and alerts]
      summary: Removes one group
      x-roles: [ruler]
      responses: {"202": {description: "Removed.", content: {application/json: {}}}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{path: /loki/api/v1/rules/shop/errors, status: 202}]
  /prometheus/api/v1/rules:
    x-needs: rules
    get:
      tags: [Rules and alerts]
      summary: Rules with what became of them, as Prometheus has it
      x-roles: [ruler]
      parameters:
        - {name: type, in: query, schema: {type: string, enum: [alert, record]}, description: "Only these rules."}
        - {name: "rule_name[]", in: query, schema: {type: array, items: {type: string}}, description: "Only rules of these names."}
        - {name: "rule_group[]", in: query, schema: {type: array, items: {type: string}}, description: "Only these groups."}
        - {name: "file[]", in: query, schema: {type: array, items: {type: string}}, description: "Only these namespaces."}
        - {name: "match[]", in: query, schema: {type: array, items: {type: string}}, description: "Only rules whose labels match one of these selectors."}
        - {name: exclude_alerts, in: query, schema: {type: boolean, default: false}, description: "Leaves alerts out."}
        - {name: group_limit, in: query, schema: {type: integer}, description: "Groups in one answer; `groupNextToken` leads on."}
        - {name: group_next_token, in: query, schema: {type: string}, description: "Of the answer before."}
      responses: {"200": {description: "`groups`.", content: {application/json: {}}}, "400": {description: "A parameter is wrong.", content: {application/json: {}}}}
      x-examples: [{params: {type: alert}, status: 200}]
  /prometheus/api/v1/alerts:
    x-needs: rules
    get:
      tags: [Rules and alerts]
      summary: Alerts that are pending or firing
      x-roles: [ruler]
      responses: {"200": {description: "`alerts`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /ruler/groups:
    x-needs: ruler
    get:
      tags: [Rules and alerts]
      summary: Groups that this ruler evaluates, for the other rulers
      x-roles: [ruler]
      responses: {"200": {description: "Groups.", content: {application/json: {}}}}

  /loki/api/v1/delete:
    x-needs: delete
    post:
      tags: [Deleting lines]
      summary: Asks for lines to be deleted
      x-methods: [put]
      description: >-
        Queries hide them at once; they are removed after `compactor.delete_request_cancel_period`. Needs
        `compactor.retention_enabled`. Parameters are read from the URL.
      x-roles: [compactor]
      parameters:
        - {$ref: "#/components/parameters/query"}
        - {name: start, in: query, required: true, schema: {type: string}, description: "First instant: ten digits of seconds, or RFC 3339."}
        - {name: end, in: query, schema: {type: string}, description: "Last instant; now by default."}
        - {name: max_interval, in: query, schema: {type: string}, description: "Checked as Loki does, without effect."}
      responses:
        "204": {description: "Taken in; `X-Delete-Request-Id` names it."}
        "400": {$ref: "#/components/responses/wrong"}
        "403": {description: "`limits_config.deletion_mode` is `disabled`."}
        "404": {description: "Retention is not enabled."}
    get:
      tags: [Deleting lines]
      summary: The tenant's requests and what became of them
      x-roles: [compactor]
      responses: {"200": {description: "Requests.", content: {application/json: {}}}, "404": {description: "Retention is not enabled."}}
    delete:
      tags: [Deleting lines]
      summary: Takes a request back
      x-roles: [compactor]
      parameters:
        - {name: request_id, in: query, required: true, schema: {type: string}, description: "Its name."}
        - {name: force, in: query, schema: {type: boolean, default: false}, description: "Also when it is late: what is removed already stays so."}
      responses: {"204": {description: "Taken back."}, "400": {description: "Too late."}, "404": {$ref: "#/components/responses/gone"}}

  /flush:
    x-needs: operate
    post:
      tags: [Running a cluster]
      summary: Begins to write to the object store what an ingester holds
      x-methods: [get]
      description: The answer does not wait for it.
      x-roles: [ingester]
      responses: {"204": {description: "It has begun."}}
      x-examples: [{status: 204}]
  /flush/tenant:
    x-needs: operate
    post:
      tags: [Running a cluster]
      summary: Writes one tenant's lines to the object store, and answers when they are there
      x-roles: [ingester]
      parameters: [{name: streams, in: query, schema: {type: string}, description: "A selector; without it all."}]
      responses: {"204": {description: "They are there."}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{status: 204}]
  /ingester/shutdown:
    x-needs: operate
    post:
      tags: [Running a cluster]
      summary: Flushes an ingester and ends its process
      x-methods: [get]
      description: The answer waits for it.
      x-roles: [ingester]
      parameters:
        - {name: flush, in: query, schema: {type: boolean, default: true}, description: "Off: what it holds stays in its write-ahead log."}
        - {name: delete_ring_tokens, in: query, schema: {type: boolean, default: false}, description: "On: its place in the ring is not taken up again."}
        - {name: terminate, in: query, schema: {type: boolean, default: true}, description: "Off: the process stays, without an ingester."}
      responses: {"204": {description: "Done."}, "503": {description: "It is stopping already."}}
  /ingester/prepare_shutdown:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: Whether the next end of the process flushes everything and leaves the ring
      x-roles: [ingester]
      responses: {"200": {description: "`set` or `unset`.", content: {text/plain: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Running a cluster]
      summary: Makes it so, before a scale-down
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
    delete:
      tags: [Running a cluster]
      summary: Takes that back
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
  /ingester/read_only:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: Whether an ingester takes no new lines
      x-roles: [ingester]
      responses: {"200": {description: "`set` or `unset`.", content: {text/plain: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Running a cluster]
      summary: New lines go to others; queries come as before
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
    delete:
      tags: [Running a cluster]
      summary: Takes that back
      x-roles: [ingester]
      responses: {"204": {$ref: "#/components/responses/done"}}
      x-examples: [{status: 204}]
  /compactor/run:
    x-needs: operate
    post:
      tags: [Running a cluster]
      summary: Folds, merges and removes everything that is due, and waits for it
      x-roles: [compactor]
      responses: {"200": {description: "What was done.", content: {application/json: {}}}, "204": {description: "There was nothing to do."}}
  /compactor/retention:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: What retention would remove, by tenant
      x-roles: [compactor]
      parameters: [{name: at, in: query, schema: {type: string}, description: "At which instant; now by default."}]
      responses: {"200": {description: "Lines and bytes that go and stay.", content: {application/json: {}}}, "400": {$ref: "#/components/responses/wrong"}}
      x-examples: [{params: {}, status: 200}]

  /ring:
    x-needs: operate
    x-paths: [/distributor/ring, /indexgateway/ring, /compactor/ring, /scheduler/ring, /ruler/ring]
    get:
      tags: [Running a cluster]
      summary: The ring of ingesters, as this process sees it
      description: Every kind of process has a ring, and each ring a page like this one.
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Running a cluster]
      summary: Forgets a member that will not come back
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {forget: {type: string, description: "Its instance id."}}}}}}
      responses: {"303": {description: "Forgotten; the page follows."}, "400": {$ref: "#/components/responses/wrong"}, "404": {$ref: "#/components/responses/gone"}}
      x-examples: [{type: application/x-www-form-urlencoded, body: forget=nobody, status: 404}]
  /memberlist:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: Members of the gossip
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]

  /queries:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: Queries that a frontend is answering
      x-roles: [query-frontend]
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Running a cluster]
      summary: Ends one of them
      x-roles: [query-frontend]
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {cancel: {type: integer, description: "Its `id`."}}}}}}
      responses: {"303": {description: "Ended; the page follows."}, "404": {description: "It has ended by itself."}}
      x-examples: [{type: application/x-www-form-urlencoded, body: cancel=1, status: 404}]
  /tenants:
    x-needs: operate
    get:
      tags: [Running a cluster]
      summary: What each tenant sends, stores and asks
      description: >-
        Pushes and queries are those that this process has seen since its start. `stored_lines` and `stored_bytes` are those
        of the whole bucket, with copies until they are folded; `null` while no index gateway tells them.
      responses: {"200": {$ref: "#/components/responses/page"}}
      x-examples: [{params: {}, status: 200}]

  /status:
    x-needs: operate
    get:
      tags: [Every process]
      summary: Links to all pages of this process
      responses: {"200": {description: "A page for people.", content: {text/html: {}}}}
      x-examples: [{params: {}, status: 200}]
  /ready:
    x-needs: none
    get:
      tags: [Every process]
      summary: Whether this process is ready
      responses: {"200": {$ref: "#/components/responses/text"}, "503": {description: "Not yet; the text says what it waits for."}}
      x-examples: [{params: {}, status: 200}]
  /services:
    x-needs: operate
    get:
      tags: [Every process]
      summary: Its services and their states
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {}, status: 200}]
  /config:
    x-needs: operate
    get:
      tags: [Every process]
      summary: Its configuration, without secrets
      parameters: [{name: mode, in: query, schema: {type: string, enum: [diff, defaults]}, description: "What differs from the defaults, or these."}]
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {mode: diff}, status: 200}]
  /metrics:
    x-needs: operate
    get:
      tags: [Every process]
      summary: Its metrics, for Prometheus
      responses: {"200": {$ref: "#/components/responses/text"}}
      x-examples: [{params: {}, status: 200}]
  /log_level:
    x-needs: operate
    get:
      tags: [Every process]
      summary: The level of its own log
      responses: {"200": {description: "A sentence in `message`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
    post:
      tags: [Every process]
      summary: Changes it until the process ends
      requestBody: {required: true, content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {log_level: {type: string, enum: [trace, debug, info, warn, error]}}}}}}
      responses: {"200": {description: "Changed.", content: {application/json: {}}}, "400": {description: "There is no such level.", content: {application/json: {}}}}
      x-examples: [{type: application/x-www-form-urlencoded, body: log_level=info, status: 200}]
  /loki/api/v1/status/buildinfo:
    x-needs: login
    get:
      tags: [Every process]
      summary: Its version
      responses: {"200": {description: "`version`, `revision` and more.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /loki/api/v1/whoami:
    x-needs: login
    get:
      tags: [Every process]
      summary: The user of this request
      responses: {"200": {description: "`user`, `tenants`, `rights` and `selectors`; without users, `user` is `null`.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
  /openapi.json:
    x-needs: login
    get:
      tags: [Every process]
      summary: This list, for programs
      responses: {"200": {description: "OpenAPI 3.0.", content: {application/json: {}}}}
      x-examples: [{params: {}, status: 200}]
