"""Runs the calls of ../testdata/cases.json: `python3 driver.py`, or `python3 driver.py async`."""

import asyncio
import json
import sys
import threading
import time
from concurrent.futures import CancelledError, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict
from datetime import UTC, datetime
from decimal import Decimal
from hashlib import sha256
from pathlib import Path
from uuid import UUID

import kissvdb

loop = asyncio.new_event_loop() if "async" in sys.argv else None
if loop:
    threading.Thread(target=loop.run_forever, daemon=True).start()

NATIVES = {  # what {"$native": name} stands for
    "undefined": ...,
    "nan": float("nan"),
    "function": len,
    "set": {1},
    "now": kissvdb.store_time(),
    "literal_now": kissvdb.literal(kissvdb.store_time()),
    "real": 5.0,
    "integer": 2**53 + 1,
    "blob": b"\1\2\3",
    "uuid": UUID(int=1),
    "time": datetime(2024, 2, 29, 12, 30, tzinfo=UTC),
    "decimal": Decimal("0.10"),
    "large": "x" * (16 << 20),
}

RENAMED = {"include_meta": "with_meta", "include_vector": "with_vector", "in": "in_"}


def native(members):
    return NATIVES[members["$native"]] if "$native" in members else members


def keywords(members):
    """Convert argument names and units from cases.json to what the client expects."""
    durations = {"ttl_ms": "ttl", "delay_ms": "delay", "claim_ms": "timeout"}
    return {
        durations.get(name) or RENAMED.get(name, name): value / 1000 if name in durations else value
        for name, value in members.items()
    }


def adder(by):
    return lambda old: {**old, "n": old["n"] + by} if isinstance(old, dict) else old + by


def wait(result):
    """Return the result of a method of either client."""
    return asyncio.run_coroutine_threadsafe(result, loop).result() if loop else result


def limited(db, method, *args, timeout_ms=None, cancel_ms=None, **options):
    """Call a method with a time limit, or cancel it. A blocking call can only time out."""

    async def cancelled():
        loop.call_later(cancel_ms / 1000, asyncio.current_task().cancel)
        return await getattr(db, method)(*args, **options)

    if loop and cancel_ms:
        return wait(cancelled())
    limit = timeout_ms or cancel_ms
    return wait(getattr(db.using(timeout=limit and limit / 1000), method)(*args, **options))


def each(items):
    """Iterate over an iterator of either client."""

    async def step():
        return await items.__anext__()

    while loop:
        try:
            yield wait(step())
        except StopAsyncIteration:
            return
    yield from items


def commit(db, operations):
    """Commit a transaction with either client, and return the values of its outcomes."""

    def add(tx):
        for o in operations:
            op, o = o.pop("op"), keywords(o)
            if op == "state.check":
                outcomes.append(tx.check(o["key"], o["if_revision"]))
            elif op == "queue.ack":
                outcomes.append(tx.ack(o["job"]))
            elif op == "vector.upsert_batch":
                points = (kissvdb.Point(**item) for item in o["items"])
                outcomes.append(tx.upsert_vectors(o["collection"], points))
            elif op == "sql.exec":
                outcomes.append(tx.execute(**o))
            else:
                methods = {
                    "state.put": tx.put,
                    "state.delete": tx.delete,
                    "state.add": tx.add,
                    "state.touch": tx.touch,
                    "doc.put": tx.put_document,
                    "doc.insert": tx.insert_document,
                    "doc.update": tx.update_documents,
                    "queue.push": tx.push,
                    "doc.delete_matching": tx.delete_documents,
                    "vector.update": tx.update_vector,
                }
                outcomes.append(methods[op](**o))

    async def commit():
        async with db.transaction() as tx:
            add(tx)

    outcomes = []
    if loop:
        wait(commit())
    else:
        with db.transaction() as tx:
            add(tx)
    return [outcome_value(outcome) for outcome in outcomes]


def outcome_value(outcome):
    if not isinstance(outcome, kissvdb.Outcome):
        return {"id": outcome} if outcome else {}
    return {"documents": plain(outcome.value)} if isinstance(outcome.value, list) else outcome.value


def fragments(hit: kissvdb.DocumentHit) -> dict:
    return {name: [part._asdict() for part in hit.fragments(name)] for name in hit.highlights}


def plain(result):
    """Convert a result to the form that the cases use."""
    if isinstance(result, kissvdb.Error):
        return {"error": result.code}
    if isinstance(result, kissvdb.Event):
        names = ("key", "value", "revision", "reason", "expires_at_ms")
        return {
            "type": result.type,
            "offset": result.offset,
            **{name: result.data.get(name) for name in names},
        }
    if isinstance(result, kissvdb.View):
        keys = {key: event.value for key, event in result.items.items()}
        ids = [event.id for event in result.items.values()]
        counts = {"size": len(keys), "changes": len(result.changes)}
        return {"offset": result.offset, "keys": keys, "ids": ids, **counts}
    if isinstance(result, kissvdb.Live):
        return result._asdict()
    if isinstance(result, kissvdb.LiveResults):
        return {"offset": result.offset, "results": [{"rows": rows} for rows in result.results]}
    if isinstance(result, kissvdb.SearchResult):
        hits = [{**plain(hit), "fragments": fragments(hit)} for hit in result.hits]
        return {**asdict(result), "hits": hits}
    if isinstance(result, list):
        return [plain(element) for element in result]
    if isinstance(result, (kissvdb.Item, kissvdb.Document)):
        expires = result.expires and round(result.expires.timestamp() * 1000)
        return {**asdict(result), "expires_at_ms": expires}
    if isinstance(result, kissvdb.Result):
        rows = [{"n": str(row["n"]), "b": row["b"].hex()} for row in result.rows]
        return {**asdict(result), "rows": rows}
    return asdict(result) if hasattr(result, "__dataclass_fields__") else result


class Stop(BaseException):
    """Interrupts a worker."""


class Driver:
    def __init__(self):
        self.db = self.follow = self.token = None
        self.locks, self.waiting, self.jobs = {}, {}, {}

    def call(self, name, a):
        """Make a call and return its result."""
        a = keywords(a)
        family, _, verb = name.rpartition(".")
        if family == "state":
            return wait(getattr(self.db, verb)(**a))
        if family in ("doc", "vector"):
            db = self.db.using(key=a.pop("idempotency_key", None))
            things = getattr(db, {"doc": "documents", "vector": "vectors"}[family])(
                a.pop("collection")
            )
            return self.collection(things, verb, a)
        special = getattr(self, "do_" + name.replace(".", "_"), None)
        if special:
            return special(**a)
        if name in ("stream", "view", "live"):
            self.follow = each(getattr(self.db, name)(**a))
            return None
        return wait(getattr(self.db, {"exec": "execute"}.get(name, name))(**a))

    def collection(self, things, verb, a):
        if verb in ("find", "list"):
            return list(each(getattr(things, verb)(**a)))
        if verb == "add" and "by" in a:
            return wait(things.update(change=adder(a.pop("by")), **a))
        if verb == "update" and "filter" in a:
            return wait(things.update_matching(**a))
        if verb == "search_batch":
            return wait(things.search_many([a.pop("vector")], **a))
        if verb == "upsert_batch":
            refusals = wait(things.upsert_many([kissvdb.Point(**item) for item in a["items"]]))
            return [refusal and refusal.code for refusal in refusals]
        return wait(getattr(things, verb)(**a))

    def do_open(self, endpoints, key, token=None, token_file=None, retry_ms=60000, **options):
        if self.db:
            wait(self.db.close())
        client = kissvdb.AsyncClient if loop else kissvdb.Client
        self.token = token or key
        credential = Path(token_file).read_text if token_file else lambda: self.token or None
        self.db = client(endpoints, credential, timeout=retry_ms / 1000, **options)

    def do_query_rows(self, sql, params=()):
        return list(each(self.db.query_rows(sql, params)))

    def do_token(self, token):
        self.token = token

    def do_get(self, key, linearizable=False, **limits):
        db = self.db.using(consistency="linearizable" if linearizable else None)
        return limited(db, "get", key, **limits)

    def do_put(self, key, value, idempotency_key=None, **options):
        return limited(self.db.using(key=idempotency_key), "put", key, value, **options)

    def do_add(self, key, by, **options):
        return wait(self.db.update(key, adder(by), **options))

    def do_list(self, prefix):
        return list(each(self.db.list(prefix)))

    def do_write(self, operations, atomic=False):
        return wait(self.db.put_many([kissvdb.Put(**o) for o in operations], atomic=atomic))

    def do_commit(self, operations):
        for o in operations:
            if o["op"] == "queue.ack":
                o["job"] = self.jobs[o["name"]]
        values = commit(self.db, operations)
        return [{"deleted": value} if isinstance(value, bool) else value for value in values]

    def do_exec_all(self, statements):
        return commit(self.db, [{"op": "sql.exec", **statement} for statement in statements])

    def do_script(self, sql):
        return {"rows_affected": wait(self.db.execute_script(sql))}

    def do_upload(self, name, hex="", repeat=1, idempotency_key=None, **a):
        db = self.db.using(key=idempotency_key)
        return asdict(wait(db.upload(name, bytes.fromhex(hex) * repeat, **a)))

    def do_download(self, name, params=None):
        file = wait(self.db.download(name, params))
        content = {"size": len(file.data), "sha256": sha256(file.data).hexdigest()}
        return {**content, "type": file.type, "name": file.name or ""}

    def acquire(self, name, ttl, timeout=None):
        lock = self.db.lock(name, ttl, timeout=timeout)
        return wait(lock.__aenter__() if loop else lock.__enter__())

    def keep(self, lock):
        self.locks[lock.name] = lock
        return {"token": lock.token}

    def do_lock(self, name, ttl, timeout_ms=None, **options):
        timeout = 0 if options.get("try") else timeout_ms and timeout_ms / 1000
        return self.keep(self.acquire(name, ttl, timeout))

    def do_lock_start(self, name, ttl):
        self.waiting[name] = ThreadPoolExecutor().submit(self.acquire, name, ttl)

    def do_lock_wait(self, name):
        return self.keep(self.waiting[name].result())

    def do_lock_lost(self, name):
        wait(self.locks[name].wait_lost())

    def do_unlock(self, name):
        lock = self.locks[name]
        wait((lock.__aexit__ if loop else lock.__exit__)(None, None, None))

    def do_queue_push(self, queue, idempotency_key=None, **a):
        return {"id": wait(self.db.using(key=idempotency_key).queue(queue).push(**a))}

    def do_queue_claim(self, queue, timeout, max_attempts=None, name=None, **options):
        jobs = self.db.queue(queue, max_attempts=max_attempts)
        job = wait((jobs.try_claim if options.get("try") else jobs.claim)(timeout))
        if job is None:
            return {"id": None}
        self.jobs[name or (job.id, job.attempts)] = job
        return {"id": job.id, "payload": job.payload, "attempts": job.attempts}

    def job(self, name=None, id=None, attempts=None):
        return self.jobs[name or (id, attempts)]

    def do_queue_ack(self, **claim):
        wait(self.job(**claim).ack())

    def do_queue_retry(self, delay=0, **claim):
        wait(self.job(**claim).retry(delay))

    def do_queue_extend(self, timeout, **claim):
        wait(self.job(**claim).extend(timeout))

    def do_queue_work(self, queue, timeout, max_attempts=None):
        handled = []

        def handle(job):
            handled.append(job.id)
            self.handle(job)

        async def work(jobs):
            with suppress(Stop):
                await jobs.work(timeout, lambda job: asyncio.to_thread(handle, job))

        jobs = self.db.queue(queue, max_attempts=max_attempts)
        with suppress(Stop):
            wait(work(jobs)) if loop else jobs.work(timeout, handle)
        return handled

    def handle(self, job):
        """Do what the payload of a job asks for."""
        documents = self.db.documents(job.queue)
        if job.payload == "stop":
            raise Stop
        if job.payload == "fail":
            raise ValueError("the job fails")
        if job.payload == "patch":
            wait(documents.patch(job.id, {"progress": 1}))
        if job.payload == "ack":
            commit(self.db, [{"op": "queue.ack", "job": job}])
        if job.payload == "vanish":
            wait(documents.delete(job.id))
            while not job.lost:
                time.sleep(0.01)

    def do_offset(self):
        return self.db.offset

    def do_live_all(self, statements):
        self.follow = each(self.db.live_all((s["sql"], s.get("params", ())) for s in statements))

    def do_next(self):
        return next(self.follow)

    def do_together(self, calls):
        with ThreadPoolExecutor(len(calls)) as callers:
            return list(callers.map(self.reply, calls))

    def do_sequence(self, calls):
        return [self.reply(call) for call in calls]

    def reply(self, call):
        try:
            return {"result": plain(self.call(call["call"], call["args"]))}
        except kissvdb.Error as error:
            details = {"operation": error.operation, "status": error.status}
            return {"error": error.code, "message": str(error), **details}
        except (TypeError, ValueError, CancelledError) as error:
            return {"error": type(error).__name__, "message": str(error)}


driver = Driver()
for line in sys.stdin:
    print(json.dumps(driver.reply(json.loads(line, object_hook=native)), default=str), flush=True)
