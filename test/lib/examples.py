"""For tests of the programs in docs/examples/."""
import fcntl
import inspect


def one_at_a_time(test):
    """Waits for the other examples in this network namespace, since they prefer well-known ports, and for other runs of
    this module, since some keep their state in the build folder."""
    for path in ("/proc/self/ns/net", inspect.getfile(type(test))):
        fcntl.flock(test.enterContext(open(path, "rb")), fcntl.LOCK_EX)
