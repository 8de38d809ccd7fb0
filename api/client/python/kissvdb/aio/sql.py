"""SQL transactions."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

from ..arguments import Integer
from ..caller import AsyncCaller
from ..core import Core
from ..models import Params, Result, Rows, read_result, read_rows, statement
from ..options import Options
from ..sql import TransactionStatements


class AsyncSQLTransaction(AsyncCaller):
    """An open SQL transaction. See `Client.sql_transaction`."""

    def __init__(self, core: Core, options: Options, statements: TransactionStatements) -> None:
        super().__init__(core, options)
        self._statements = statements

    async def query(self, sql: str, params: Params = ()) -> Rows:
        """Run a read-only statement, which sees the writes of the transaction."""
        return read_rows(await self._run(self._statements.query(statement(sql, params))))

    async def execute(
        self, sql: str, params: Params = (), *, expect_rows: Integer | None = None
    ) -> Result:
        """Run a statement that writes. If it is refused, the transaction stays open."""
        body = statement(sql, params, expect_rows)
        return read_result(await self._run(self._statements.execute(body)))

    async def execute_script(self, text: str, params: Mapping[str, Any] = {}) -> int:
        """Run any number of statements, all or none, and return the number of rows affected."""
        body = {**statement(text, params), "script": True}
        response = await self._run(self._statements.execute(body))
        return int(response["rows_affected"])

    @asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        """Undo the writes of the block if it raises an exception. Blocks may be nested."""
        await self.execute("SAVEPOINT block")
        try:
            yield
        except BaseException:
            await self._run(self._statements.undo("block"))
            raise
        await self.execute("RELEASE block")
