"""The meaning of an entry of DATABASES."""

import ssl
from functools import cache
from typing import Any, NamedTuple

from django.core.exceptions import ImproperlyConfigured

from ..sync.client import Client

Settings = dict[str, Any]

DRIVER_OPTIONS = "timeout statement_timeout busy_timeout transaction_timeout drafts".split()
_OPTIONS = ["ca", "init_command", "transaction_mode", *DRIVER_OPTIONS]

# A test run adds this entry, which has the fields of a Cluster for the suffix of each worker.
# They are plain tuples, because settings are copied, pickled and printed as source code.
TEST_RUN = "TEST_RUN_KEYS"  # Error reports hide a setting whose name has KEY.


class Cluster(NamedTuple):
    name: str  #: the URLs of nodes, with commas between them
    key: str
    ca: str | None = None

    @cache
    def client(self) -> Client:
        """Return the client that all connections share, so that they know the nodes."""
        tls = ssl.create_default_context(cafile=self.ca) if self.ca else None
        return Client(self.name.split(","), self.key, tls=tls).using(consistency="linearizable")

    def environment(self) -> dict[str, str]:
        """Return the variables with which the program kissvdb reaches the cluster."""
        keys = dict.fromkeys(["RUSTKISS_API_KEY", "API_KEY", "KISSVDB_API_KEY"], self.key)
        return {"KISSVDB_ENDPOINTS": self.name, "TLS_CA": str(self.ca or ""), **keys}


def test_cluster(settings: Settings) -> Cluster | None:
    """Return the cluster in NAME if a test run has put it there."""
    clusters = (Cluster(*fields) for fields in settings.get(TEST_RUN, {}).values())
    return next((cluster for cluster in clusters if cluster.name == settings["NAME"]), None)


def cluster_of(settings: Settings, label: str = "NAME") -> Cluster:
    """Return the cluster in NAME, or raise ImproperlyConfigured."""
    name = str(settings["NAME"]).replace(" ", "")
    if settings.get("HOST") or settings.get("PORT"):
        raise ImproperlyConfigured("kissvdb.django takes the nodes from NAME: remove HOST and PORT")
    if not all(url.startswith(("http://", "https://")) for url in name.split(",")):
        example = "URLs of nodes, such as 'http://a:9917,http://b:9917'"
        raise ImproperlyConfigured(f"{label} in DATABASES is {name!r}, but must have {example}")
    unknown = sorted(settings["OPTIONS"].keys() - _OPTIONS)
    if unknown:
        raise ImproperlyConfigured(f"OPTIONS has {unknown[0]}; known are {', '.join(_OPTIONS)}")
    key, ca = settings.get("PASSWORD") or "", settings["OPTIONS"].get("ca")
    return test_cluster(settings) or Cluster(name, key, ca)
