"""PostgreSQL servers at the loopback address, for the tests and the benchmark of the mirror."""

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time

PROGRAMS = max(glob.glob("/usr/lib/postgresql/*/bin"), default=os.path.dirname(shutil.which("initdb") or ""))
USER = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root


def free_port():
    """Returns a port below those that the system gives to connections, so that it is still free after a restart."""
    for port in range(20000 + int.from_bytes(os.urandom(2)) % 9000, 30000):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
    raise OSError("no port is free")


class Server:
    """A server of its own, or a synchronous standby of `primary`. Use it in `with`."""

    def __init__(self, primary=None, **settings):
        self.primary, self.settings, self.port = primary, settings, free_port()

    def __enter__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp())
        if USER:
            shutil.chown(self.folder, USER)
        if self.primary:
            self.run("pg_basebackup", "-d", self.primary.url(), "-D", "data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
        else:
            self.run("initdb", "-D", "data", "-U", "hanse", "--auth=trust", "--no-sync", "--no-locale")
        self.start()
        if self.primary:
            self.primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
            while self.primary.sql("SELECT sync_state FROM pg_stat_replication") != "sync":
                time.sleep(0.05)
        return self

    def __exit__(self, *_):
        self.crash()
        shutil.rmtree(self.folder)

    def run(self, program, *words, check=True):
        done = subprocess.run([f"{PROGRAMS}/{program}", *words], cwd=self.folder, user=USER, capture_output=True, text=True)
        assert done.returncode == 0 or not check, done.stderr
        return done

    def start(self):
        settings = {"port": self.port, "listen_addresses": "127.0.0.1", "unix_socket_directories": ""} | self.settings
        self.process = subprocess.Popen([f"{PROGRAMS}/postgres", "-D", "data", *(f"--{key}={value}" for key, value in settings.items())],
                                        cwd=self.folder, user=USER, stderr=subprocess.DEVNULL)
        while self.run("pg_isready", "-d", self.url(), check=False).returncode != 0:
            assert self.process.poll() is None
            time.sleep(0.05)

    def crash(self):
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()

    def url(self, database="postgres", *standbys):
        return f"postgresql://hanse@{','.join(f'127.0.0.1:{server.port}' for server in (self, *standbys))}/{database}"

    def sql(self, *statements, database="postgres"):
        return self.run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", self.url(database), *(f"-c{text}" for text in statements)).stdout.strip()
