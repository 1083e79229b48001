"""The other end of ``processes.call``: replace the pickled function in a file with its pickled result."""

import pickle
import sys
from pathlib import Path

if __name__ == "__main__":
    exchange = Path(sys.argv[1])
    function = pickle.loads(exchange.read_bytes())  # noqa: S301 - written by our own parent
    exchange.write_bytes(pickle.dumps(function()))
