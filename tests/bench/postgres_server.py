"""Runs one PostgreSQL server on loopback, with a new database in a temporary folder."""

import os
import secrets
from pathlib import Path

from local_cluster.programs import call, run
from local_cluster.addresses import reserve_ports
from nodes import Nodes

NOBODY = 65534


def postgres_program(name: str) -> str:
    """Debian keeps the server's programs outside the PATH, in a folder for each version."""
    newest = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: float(path.parts[-3]), default=None)
    return str(newest.with_name(name)) if newest else name


class PostgresServer(Nodes):
    def __init__(self, build: str, folder: str, count: int, _profile: str, seed: int) -> None:
        super().__init__(build, folder, count, seed)
        self.port, = reserve_ports(1)
        self.data, self.passfile = Path(folder, "data"), Path(folder, "pgpass")
        self.as_owner: list[str] = []

    def prepare(self) -> None:
        # Without a password, every local user could run commands as the server's owner.
        secret, password = secrets.token_hex(), Path(self.folder, "password")
        password.write_text(secret)
        self.passfile.write_text(f"*:*:*:*:{secret}\n")
        self.passfile.chmod(0o600)
        self.data.mkdir()
        password.chmod(0o600)
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            self.as_owner = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
            os.chmod(self.folder, 0o711)
            for path in (self.data, password):
                os.chown(path, NOBODY, NOBODY)
        call(*self.as_owner, postgres_program("initdb"), "--no-sync", "--no-locale", "--username=bench",
             "--auth=scram-sha-256", f"--pwfile={password}", str(self.data), cwd=self.folder)

    def command(self, _node: int) -> list[str]:
        # The backends of one row may still be exiting when the clients of the next one connect.
        return [*self.as_owner, postgres_program("postgres"), "-D", str(self.data), f"--port={self.port}",
                "--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--max_connections=200"]

    def address(self, _node: int) -> str:
        return (f"hostaddr=127.0.0.1 port={self.port} dbname=postgres user=bench passfile={self.passfile} "
                "sslmode=disable gssencmode=disable")

    def answers(self, node: int) -> bool:
        return run(postgres_program("pg_isready"), "--dbname", self.address(node)).returncode == 0
