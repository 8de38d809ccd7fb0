vcl 4.1;

import directors;
import std;

probe ready {
    .url = "/readyz";
    .interval = 1s;
    .timeout = 2s;
    .window = 4;        # one failure is not enough: while a leader is elected, no node is ready
    .threshold = 2;
    .initial = 2;
}
backend n1 { .host = "db1"; .port = "9917"; .probe = ready; }
backend n2 { .host = "db2"; .port = "9917"; .probe = ready; }
backend n3 { .host = "db3"; .port = "9917"; .probe = ready; }

probe alive { .url = "/v1/health"; .interval = 1s; .window = 4; .threshold = 2; .initial = 2; }
backend a1 { .host = "db1"; .port = "9917"; .probe = alive; }
backend a2 { .host = "db2"; .port = "9917"; .probe = alive; }
backend a3 { .host = "db3"; .port = "9917"; .probe = alive; }

sub vcl_init {
    new ready_nodes = directors.round_robin();
    ready_nodes.add_backend(n1); ready_nodes.add_backend(n2); ready_nodes.add_backend(n3);
    new alive_nodes = directors.round_robin();
    alive_nodes.add_backend(a1); alive_nodes.add_backend(a2); alive_nodes.add_backend(a3);
    new nodes = directors.fallback();
    nodes.add_backend(ready_nodes.backend());
    nodes.add_backend(alive_nodes.backend());
}

sub vcl_recv {
    set req.backend_hint = nodes.backend();
    set req.http.X-Forwarded-For = client.ip;   # replaces what the client claims
    set req.url = regsub(req.url, "^/kiss/", "/");
    if (req.url ~ "^/v1/backup([?]|$)") {
        return (pipe);                  # otherwise a slow download stays whole in memory
    }
    if (req.method != "GET" && req.method != "HEAD") {
        if (!req.http.Idempotency-Key) {
            set req.http.Idempotency-Key = std.random(0, 1000000000) + "-" + now + "-" + req.xid;
        }
        std.cache_req_body(16MB);       # needed to repeat it; the same as MAX_BODY_BYTES
    }
}

sub vcl_backend_response {
    set beresp.grace = 0s;              # otherwise a public file outlives its max_age
}

sub vcl_backend_error {
    if (bereq.retries < 3) {
        return (retry);
    }
    if (bereq.url ~ "^/v1/(stream|events)([?]|$)") {
        set beresp.status = 200;
        set beresp.http.Content-Type = "text/event-stream";
        set beresp.http.Access-Control-Allow-Origin = "*";
        synthetic("retry: 1000" + {"

"});
        return (deliver);
    }
}
