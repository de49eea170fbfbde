# shellcheck shell=bash
# Sourced by tests of the package hanse: sets $python and the path of the package, or skips the test.
for python in python3 /usr/bin/python3 ''; do
  [ -n "$python" ] || { echo "SKIPPED: there is no python3 from 3.11 on with msgpack (python3-msgpack)"; exit 77; }
  "$python" -c 'import sys, msgpack; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && break
done
# For the programs that a test starts as python3. All of /usr/bin would also hide a newer CMake or compiler.
[ "$python" = python3 ] || PATH=$(cd "$(dirname "${BASH_SOURCE[0]}")/system" && pwd):$PATH
PYTHONPATH=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../../apps/python" && pwd)
export PYTHONPATH PYTHONDONTWRITEBYTECODE=1
