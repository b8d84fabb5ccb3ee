import pathlib
import unittest

import mpreg


class PackageTest(unittest.TestCase):
    def test_public_names_belong_to_the_package(self):
        for public in mpreg.Error, mpreg.Cluster, mpreg.Worker, mpreg.serve, mpreg.shard:
            self.assertEqual(public.__module__, "mpreg")

    def test_license_is_that_of_the_repository(self):
        package = pathlib.Path(__file__).parent.parent
        self.assertEqual((package / "LICENSE").read_text(), (package / "../../LICENSE").read_text())
