"""The asyncio client. ../generate.py generates the package `sync` from this one."""
