"""A real broker for each test. It needs `sekali` on the PATH; copy this file into your project."""

import re
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest


@dataclass
class Broker:
    address: str  # for bootstrap.servers
    url: str  # of the HTTP API
    restart: Callable[[], None]  # keeps the data and the addresses

    def run(self, *args: str, input: str = "") -> list[str]:
        """Runs a command, such as `topic create orders`, and returns the lines that it prints."""
        command = ["sekali", *args, "-b", self.address]
        return subprocess.check_output(command, input=input, text=True, timeout=60).splitlines()

    def read(self, topic: str, at_least: int = 0) -> list[str]:
        """Waits for so many committed records, and returns the values of all that there are."""
        if at_least:
            self.run("consume", topic, "--count", str(at_least))
        return self.run("consume", topic, "--exit-at-end")


@contextmanager
def serving(folder: Path, address: str, http: str) -> Iterator[tuple[str, str]]:
    """Runs a node, and yields the addresses on which it listens."""
    command = ["sekali", "serve", "--data", str(folder / "data"), "--admin", "none"]
    command += ["--listen", address, "--http", http]
    command += ["--set", "group.initial.rebalance.delay.ms=0"]
    log = folder / "sekali.log"

    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as node:

        def logged(pattern: str) -> str:
            while not (found := re.search(pattern, log.read_text())):
                assert node.poll() is None, "sekali did not start"
                time.sleep(0.02)
            return found[1]

        try:
            yield logged(r"is ready on (\S+) "), logged(r"http://([\d.:]+)/console")
        finally:
            node.terminate()
            print(log.read_text())  # pytest shows it if the test has failed


@pytest.fixture
def broker(tmp_path: Path) -> Iterator[Broker]:
    with ExitStack() as node:
        free = "127.0.0.1:0"
        address, http = node.enter_context(serving(tmp_path, free, free))

        def restart() -> None:
            node.close()
            node.enter_context(serving(tmp_path, address, http))

        yield Broker(address, f"http://{http}", restart)
