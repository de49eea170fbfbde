#!/usr/bin/env bash
# A few kills of the workload "bank" of scripts/fault-report find nothing wrong. It does once a transfer is booked twice.
# Usage: bank_report.sh HANSE. Skipped (77) where small disks cannot be mounted.
set -euo pipefail
report=$(cd "$(dirname "$0")/../.." && pwd)/scripts/fault-report
command -v python3 >/dev/null || { echo "skipped: no python3" >&2; exit 77; }
# shellcheck source=test/cluster/nodes.bash
. "$(dirname "$0")/nodes.bash"
said=$(unshare -m mount -t tmpfs tmpfs . 2>&1) || { echo "skipped: no mounts here: $said" >&2; exit 77; }
unshare -m "$report" --workload bank --program "$1" --kills 6 --out run || fail "see above; the seed is in this name: $(ls run)"
sed -Ei 's|("received/0*1": )|\11|' run/seed-*/bank.json
if "$report" --check run >said; then fail "a wrong credit is not found"; fi
grep -q 'transfer 1 of .* credited with 1' said || fail "a wrong credit: $(cat said)"
