"""The interpreter that `hanse sim` starts for a program or a judge. It imports what they need once, and forks a process for
each socket that it gets. apps/lab/platforms/interpreters.hpp is the other side."""

from __future__ import annotations

import contextlib
import gc
import json
import os
import signal
import socket
import sys
from collections.abc import Callable
from typing import NoReturn

from . import file_reads, judges

REQUESTS = 3  # the descriptor
SIGNALS_OF_MACHINE = signal.SIGKILL, signal.SIGTERM, signal.SIGQUIT, signal.SIGXCPU, signal.SIGXFSZ


def serve() -> None:
    """The arguments are "program" and its file, or "judge" and its name. Returns when the simulator has ended."""
    requests = socket.socket(fileno=REQUESTS)
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the simulator, which may go on shrinking
    file_reads.install()
    work = _prepare(*sys.argv[1:])
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    sys.stdout.flush()
    gc.freeze()  # a collection would copy all pages into each process
    while files := socket.recv_fds(requests, 1, 1)[1]:
        if os.fork() == 0:
            try:
                requests.close()
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                if sys.argv[1] == "program" and (program := os.fork()):
                    _watch(program, files[0])
                gc.freeze()
                gc.collect()  # so that the next collections do not depend on how many processes came before
                work(socket.socket(fileno=files[0]))
                sys.stdout.flush()
            except BaseException:
                sys.excepthook(*sys.exc_info())
            finally:
                os._exit(0)
        os.close(files[0])
    os._exit(0)  # the simulator's caller waits for the end of our output


def _watch(program: int, connection: int) -> NoReturn:
    """Waits for the end of a program, and tells the simulator its signal, or a status other than 0."""
    status = os.waitstatus_to_exitcode(os.waitpid(program, 0)[1])
    if -status in SIGNALS_OF_MACHINE:
        text = f"was ended by the machine: {signal.strsignal(-status)}; check its limits of memory and time, and repeat the command"
        report = {"failed": text, "could_not_run": True}
    else:
        text = f"has died of the signal {-status} ({signal.strsignal(-status)})" if status < 0 else f"has died with the status {status}"
        report = {"failed": text, "place": "its death", "has_ended": True}
    if status != 0:
        with contextlib.suppress(OSError):  # the run may be over
            os.write(connection, b"0 %b\n" % json.dumps(report).encode())
    os._exit(0)


def _prepare(kind: str, name: str) -> Callable[[socket.socket], object]:
    if kind == "program":
        from .simulated import Program

        return Program(name).run
    os.dup2(2, 1)  # the output of the simulator may be JSON
    with contextlib.suppress(BaseException):  # the verdict reports it; a skip of pytest is no Exception
        judges.load(name)
    return lambda connection: judges.answer(connection, {})
