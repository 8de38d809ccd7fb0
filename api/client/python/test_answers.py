"""Tests docs/examples/answers.py with inputs that docs/examples/README.md does not show."""

import io
import os
import runpy
import unittest
from contextlib import redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from kissvdb import Client

ANSWERS = runpy.run_path(str(Path(__file__).resolve().parents[3] / "docs/examples/answers.py"))


class AnswersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # The tests share a session, so that each test sees what the previous test has deleted.
        cls.db = Client(os.environ["KISSVDB_URL"])
        cls.addClassCleanup(cls.db.close)

    def setUp(self):
        self.run_command("choose_model", "trigrams")

    def tearDown(self):
        self.db.vectors(self.current()["collection"]).drop()
        self.db.delete(ANSWERS["CURRENT"])

    def run_command(self, name, *args):
        with redirect_stdout(io.StringIO()):
            ANSWERS[name](self.db, *args)

    def current(self):
        return self.db.get(ANSWERS["CURRENT"]).value

    def test_point_without_text_does_not_stop_a_switch(self):
        self.db.vectors(self.current()["collection"]).upsert("a/1", [1] * 256, {"tenant": "a"})
        self.run_command("choose_model", "fourgrams")
        self.assertEqual(self.db.vectors(self.current()["collection"]).count({"tenant": "a"}), 1)

    def test_old_model_cancels_a_failed_switch(self):
        before = self.current()
        with mock.patch.dict(ANSWERS["MODELS"], broken=mock.Mock(side_effect=OSError)):
            self.assertRaises(OSError, self.run_command, "choose_model", "broken")
        self.run_command("choose_model", "trigrams")
        self.assertEqual(self.current(), before)

    def test_sync_refuses_bad_input(self):
        with TemporaryDirectory() as folder:
            self.assertRaisesRegex(SystemExit, "slash", self.run_command, "sync", "b/c", folder)
            Path(folder, "a.txt").write_text("Parking is free.", "utf-16")
            self.assertRaisesRegex(SystemExit, "UTF-8", self.run_command, "sync", "b", folder)
