"""The databases of a test run, which are never the clusters in NAME."""

import atexit
import secrets
import shutil
import socket
import subprocess
import tempfile
from contextlib import closing, suppress
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.db.backends.base.creation import BaseDatabaseCreation

from .. import dbapi
from ..errors import Error, NotFound
from .settings import TEST_RUN, Cluster, Settings, cluster_of

MARK = "django:test"  # This key lets later runs erase a cluster. It has its id and the alias.
CONFIGURED = "CONFIGURED_NAME"  # This setting keeps the NAME that a test run replaces.

_TABLES = """SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view')
    AND name NOT GLOB 'sqlite_*' ORDER BY sql NOT LIKE 'CREATE VIRTUAL %'"""

# Runs a program until its input has a line or ends, which it also does if the test run is killed.
_SUPERVISOR = 'exec 3<&0; (read -r _ <&3; kill $$) & exec "$@"'


class DatabaseCreation(BaseDatabaseCreation):
    def test_db_signature(self) -> tuple[Any, ...]:
        own = self.connection.settings_dict
        return __name__, own["NAME"], own["TEST"]["NAME"] or self.connection.alias

    def _get_test_db_name(self) -> str:
        """Claim the cluster of the test settings, or start a node if they name none."""
        own = self.connection.settings_dict
        own.setdefault(CONFIGURED, own["NAME"])
        if TEST_RUN not in own:
            own[TEST_RUN] = {"": tuple(self._claim() if own["TEST"]["NAME"] else _start_node())}
        return self._cluster().name

    def _cluster(self, suffix: str = "") -> Cluster:
        return Cluster(*self.connection.settings_dict[TEST_RUN][suffix])

    def _claim(self) -> Cluster:
        own, label = self.connection.settings_dict, "TEST['NAME']"
        cluster = cluster_of({**own, **own["TEST"]}, label)
        ids = _identify(cluster, label, every=True)
        for other in connections.all():
            given, where = other.settings_dict, f"NAME of {other.alias!r}"
            name = given.get(CONFIGURED, given["NAME"])
            if isinstance(other.creation, DatabaseCreation) and name:
                if ids & _identify(cluster_of({**given, "NAME": name}), where, every=False):
                    raise ImproperlyConfigured(f"{label} is the same cluster as {where}")
        if len(ids) > 1:
            raise ImproperlyConfigured(f"{label} has nodes of several clusters")
        db, mark = cluster.client(), [*ids, self.connection.alias]
        with suppress(NotFound):
            if db.get(MARK).value == mark:
                return cluster
        collections = db.document_collections() or db.vector_collections()
        if collections or any(db.list()) or db.query(_TABLES):
            raise ImproperlyConfigured(f"{label} has data, and no mark of an earlier test run")
        db.put(MARK, mark)
        return cluster

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> None:
        if not keepdb:
            _erase(self._cluster())

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        self.connection.settings_dict[TEST_RUN][suffix] = tuple(_start_node())
        with tempfile.TemporaryDirectory() as folder:
            _run(self._cluster(), "export", "sql", "--output", f"{folder}/test.sqlite")
            _run(self._cluster(suffix), "import", "sql", f"{folder}/test.sqlite")

    def get_test_db_clone_settings(self, suffix: str) -> Settings:
        own = self.connection.settings_dict
        is_cloned = suffix in own.get(TEST_RUN, {})  # An alias that no test uses is not.
        return {**own, "NAME": self._cluster(suffix).name if is_cloned else own["NAME"]}

    def set_as_test_mirror(self, primary_settings_dict: Settings) -> None:
        self.connection.close()
        super().set_as_test_mirror(primary_settings_dict)
        own = self.connection.settings_dict
        own[TEST_RUN] = primary_settings_dict.get(TEST_RUN, {})
        # A TestCase begins a transaction on every alias, and only one can have the write lock.
        own["OPTIONS"] = {**own["OPTIONS"], "transaction_mode": "DEFERRED"}

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        own = self.connection.settings_dict
        # The nodes in memory, which include all clones, end with this process.
        if own["TEST"]["NAME"] and test_database_name == own["NAME"]:
            _erase(self._cluster())
            self._cluster().client().delete(MARK)
            del own[TEST_RUN]


def _identify(cluster: Cluster, label: str, every: bool) -> set[str]:
    """Return the ids of the clusters that answer at the URLs. One URL must answer, or every one."""
    ids, failure = set(), None
    for url in cluster.name.split(","):
        try:
            ids.add(cluster.client().using(node=url, timeout=5).cluster().id)
        except Error as error:
            failure = error
    if failure and (every or not ids):
        raise ImproperlyConfigured(f"cannot compare TEST['NAME'] with NAME: {label}: {failure}")
    return ids


def _erase(cluster: Cluster) -> None:
    with closing(dbapi.connect(cluster.client())) as connection, connection:
        connection.execute("BEGIN IMMEDIATE")
        for kind, name in connection.execute(_TABLES).fetchall():
            connection.execute('DROP {} IF EXISTS "{}"'.format(kind, name.replace('"', '""')))


def _start_node() -> Cluster:
    """Start a node in memory, which ends with this process."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port, name = listener.getsockname()[1], f"test-{secrets.token_hex(8)}"
    cluster = Cluster(f"http://127.0.0.1:{port}", secrets.token_hex(32))
    command = [_program(), "serve", "--sqlite-enabled", f"--port={port}", f"--node-id={name}"]
    node = subprocess.Popen(
        ["/bin/sh", "-c", _SUPERVISOR, "sh", *command, "--logs=critical"],
        stdin=subprocess.PIPE,
        env=cluster.environment(),  # An inherited DATA_DIR or CLUSTER_JOIN would reach real data.
        start_new_session=True,  # After Ctrl-C, Django still uses the database.
    )
    atexit.register(node.communicate, b"\n")
    for _ in range(1200):
        with suppress(Error):
            if cluster.client().cluster().node == name:  # Another node may have taken the port.
                return cluster
        with suppress(subprocess.TimeoutExpired):
            raise RuntimeError(f"the node for the tests has ended with status {node.wait(0.05)}")
    raise RuntimeError("the node for the tests does not answer")


def _run(cluster: Cluster, *arguments: str) -> None:
    subprocess.check_output([_program(), *arguments], env=cluster.environment())


def _program() -> str:
    if not (program := shutil.which("kissvdb")):
        raise ImproperlyConfigured("the tests start nodes with kissvdb, which is not in PATH")
    return program
