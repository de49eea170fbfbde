#!/usr/bin/env bash
# Python programs of a release work with today's nodes. The release's own package passes the release's tests, and its template
# works with today's package. Usage: python.sh HANSE VERSION
set -euo pipefail
# shellcheck source=test/released/releases.bash
. "$(dirname "$0")/releases.bash"
python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || { echo "SKIPPED: there is no python3 from 3.11 on" && exit 77; }
version=$2
# shellcheck source=test/cluster/nodes.bash
. "$repository/test/cluster/nodes.bash"
extract "$version" release apps/python apps/templates/python test/cluster/python_client.py
new_nodes '' a b
joined_lab a b
"$hanse" id new --no-passphrase --out news.key >/dev/null
on a topic create --key news.key --domain lab --name news >/dev/null
for n in a b; do until_says news on $n topic list; done
export PYTHONDONTWRITEBYTECODE=1 HANSE_CLIENT_SOCKET=a/data/client.sock
PYTHONPATH=release/apps/python python3 release/test/cluster/python_client.py {a,b}/data/client.sock || fail "the package of $version fails"

for name in NAME test_NAME; do sed 's/@NAME@/novice/g' release/apps/templates/python/$name.py.in >"${name/NAME/novice}.py"; done
PYTHONPATH=$repository/apps/python python3 test_novice.py || fail "the template of $version fails with today's package"
