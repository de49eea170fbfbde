#!/usr/bin/env bash
# Runs a test of the package hanse with a Python that has msgpack. Usage: run.sh HANSE TEST.py [ARGUMENTS…]
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/python.bash"
export HANSE_PROGRAM=$1
exec "$python" "$here/$2" "${@:3}"
