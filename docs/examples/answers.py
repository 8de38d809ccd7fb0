"""Answers the questions of several tenants from their folders of texts.

    python3 answers.py model NAME            choose the embedding model; needs the API key
    python3 answers.py sync TENANT FOLDER    make the tenant's passages equal to the folder
    python3 answers.py ask TENANT QUESTION   print the best passage

KISSVDB_ENDPOINTS names the nodes. RUSTKISS_API_KEY holds the API key or the tenant's token.
"""

import os
import re
import sys
from hashlib import sha256
from pathlib import Path
from zlib import crc32

from kissvdb import Client, Conflict, Error, Item, NotFound, Point

CURRENT = "answers:current"  # This key names the current model and its collection.


def count_ngrams(text: str, n: int, dim: int) -> list[float]:
    """Stand in for an embedding model. The result captures spelling, not meaning."""
    vector = [0.0] * dim
    for i in range(len(text) - n + 1):
        vector[crc32(text[i:i + n].lower().encode()) % dim] += 1
    return vector


MODELS = {
    "trigrams": lambda text: count_ngrams(text, 3, 256),
    "fourgrams": lambda text: count_ngrams(text, 4, 512),
}


def read_current(db: Client, required: bool = True) -> Item:
    try:
        current = db.get(CURRENT)
    except NotFound:
        current = Item(CURRENT, {}, revision=0)
    if required and "model" not in current.value:
        sys.exit("there is no model yet: run answers.py model NAME")
    return current


def ask(db: Client, tenant: str, question: str) -> None:
    while True:
        current = read_current(db)
        embed = MODELS[current.value["model"]]
        try:
            hits = db.vectors(current.value["collection"]).search(
                embed(question), k=1, filter={"tenant": tenant}, with_meta=True,
                text=question, syntax="plain", language="english", in_={"text": 1}, text_weight=0.7,
            )
            break
        except NotFound:  # A switch of the model may have dropped the collection.
            if read_current(db).revision == current.revision:
                raise
    print("\n".join(f"{hit.meta['file']}: {hit.meta['text']}" for hit in hits) or "no passages")


def sync(db: Client, tenant: str, folder: str) -> None:
    if "/" in tenant:  # The tenant's ids could overlap with the ids of another tenant.
        sys.exit("the name of a tenant must not contain a slash")
    current = read_current(db)
    if current.value.get("switching"):
        sys.exit("the model is being switched: sync again when answers.py model has finished")
    # Unlike glob, iterdir fails for a missing folder, so a typo does not remove every file.
    files = {file.name: file for file in Path(folder).iterdir() if file.suffix == ".txt"}
    first_passages = db.vectors(current.value["collection"]).find({"tenant": tenant, "n": 0})
    stored = {point.meta["file"]: point.meta["digest"] for point in first_passages}
    for name in sorted(files.keys() | stored.keys()):
        text = read_text(files[name]) if name in files else ""
        if stored.get(name, digest("")) != digest(text):
            replace_file(db, current, tenant, name, text)
            print(f"{name}: {'written' if text else 'removed'}")
    print(f"{tenant} is up to date")


def read_text(file: Path) -> str:
    try:
        return file.read_text("utf-8-sig").strip()
    except UnicodeDecodeError:
        sys.exit(f"{file.name}: the file is not UTF-8")


def digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:32]


def replace_file(db: Client, current: Item, tenant: str, name: str, text: str) -> None:
    """Replace all passages of a file in one transaction."""
    collection, embed = current.value["collection"], MODELS[current.value["model"]]
    meta = {"tenant": tenant, "file": name, "digest": digest(text)}
    points = [
        Point(f"{tenant}/{digest(name)}/{n}", embed(passage), {**meta, "n": n, "text": passage})
        for n, passage in enumerate(re.split(r"\n\s*\n", text))
        if passage
    ]
    try:
        with db.transaction() as tx:
            tx.check(CURRENT, current.revision)  # Fail if a model switch has begun.
            tx.delete_vectors(collection, {"tenant": tenant, "file": name})
            tx.upsert_vectors(collection, points)
    except Conflict:
        sys.exit("the model is being switched: sync again when answers.py model has finished")
    except Error as error:
        sys.exit(f"{name}: {error}")


def choose_model(db: Client, model: str) -> None:
    if model not in MODELS:
        sys.exit(f"unknown model {model}: choose {' or '.join(MODELS)}")
    current = read_current(db, required=False)
    if current.value.get("model") != model:
        current = switch(db, current, model)
    elif current.value.pop("switching", False):  # Choosing the old model cancels a switch.
        current = db.put(CURRENT, current.value, if_revision=current.revision)
    # A collection with a higher number belongs to a switch that has begun in the meantime.
    for collection in db.vector_collections():
        match = re.fullmatch(r"passages-(\d+)", collection.name)
        if match and int(match[1]) < current.revision and match[0] != current.value["collection"]:
            db.vectors(collection.name).drop()
    print(f"the model is {model}")


def switch(db: Client, old: Item, model: str) -> Item:
    """Embed all passages into a new collection, and make it the current collection."""
    begun = db.put(CURRENT, {**old.value, "switching": True}, if_revision=old.revision)
    # Revisions never repeat, so an interrupted or concurrent switch uses a different name.
    collection, embed = f"passages-{begun.revision}", MODELS[model]
    db.vectors(collection).create(dim=len(embed("any text")))
    if "collection" in old.value:
        passages = db.vectors(old.value["collection"]).find()
        # A tenant can write a point without a text, which must not stop the switch for all tenants.
        points = (Point(p.id, embed(str(p.meta.get("text", ""))), p.meta) for p in passages)
        for error in db.vectors(collection).upsert_many(points):
            if error:
                raise error
    return db.put(CURRENT, {"model": model, "collection": collection}, if_revision=begun.revision)


def main(command: str = "", *args: str) -> None:
    commands = {("model", 1): choose_model, ("sync", 2): sync, ("ask", 2): ask}
    if (command, len(args)) not in commands:
        sys.exit(__doc__)
    endpoints = os.environ.get("KISSVDB_ENDPOINTS", "http://localhost:9917").split(",")
    try:
        key = os.environ.get("RUSTKISS_API_KEY") or os.environ.get("KISSVDB_API_KEY", "")
        with Client(endpoints, key) as db:
            # Each run is a new session, which must see the writes of earlier runs.
            commands[command, len(args)](db.using(consistency="linearizable"), *args)
    except (Error, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(*sys.argv[1:])
