"""Runs the tests that come with kazoo against servers that run already.

Arguments: the servers, the names of the test modules, and each test to leave out, after a minus sign.
"""

import logging
import sys
import unittest

from kazoo.testing import harness


class Server:
    running = True

    def __init__(self, address):
        self.address = address


def main():
    logging.disable(logging.CRITICAL)
    servers = [Server(address) for address in sys.argv[1].split(",")]
    harness.get_global_cluster = lambda: servers  # which would start some
    suite, left_out = unittest.TestSuite(), {name[1:] for name in sys.argv[2:] if name[0] == "-"}

    def add(tests):
        for test in tests:
            if isinstance(test, unittest.TestSuite):
                add(test)
            elif test.id().split(".")[-1] not in left_out and test.id().split(".")[-2] not in left_out:
                suite.addTest(test)

    for name in sys.argv[2:]:
        if name[0] != "-":
            add(unittest.defaultTestLoader.loadTestsFromName("kazoo.tests." + name))
    result = unittest.TextTestRunner(sys.stdout).run(suite)
    sys.exit(not result.wasSuccessful())


main()
