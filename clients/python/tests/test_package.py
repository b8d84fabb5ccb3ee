import unittest

import mpreg


class PackageTest(unittest.TestCase):
    def test_public_names_belong_to_the_package(self):
        for public in mpreg.Error, mpreg.Cluster, mpreg.Worker, mpreg.serve, mpreg.shard:
            self.assertEqual(public.__module__, "mpreg")
