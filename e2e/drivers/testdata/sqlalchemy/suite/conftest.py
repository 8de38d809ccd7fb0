import pytest
from sqlalchemy.dialects import registry

registry.register("kissvdb.kissvdb", "kissvdb.sqlalchemy", "Dialect")  # the suite adds the driver
pytest.register_assert_rewrite("sqlalchemy.testing.assertions")

from sqlalchemy.testing.plugin.pytestplugin import *  # noqa
