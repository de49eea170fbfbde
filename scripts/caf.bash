# shellcheck shell=bash
# Lets scripts/test and scripts/install choose a CAF, and say which one they use. They source it at the top of the sources,
# and define `die`.

# caf_prefix FOLDER prints the absolute path of a folder in which CAF is installed.
caf_prefix() {
  local config
  for config in "$1"/{lib*,lib*/*,share}/cmake/CAF/CAFConfig.cmake; do
    [ ! -f "$config" ] || { realpath "$1"; return; }
  done
  die "no CAF is installed in $1: it has no lib/cmake/CAF/CAFConfig.cmake"
}

# configure_with_caf PRESET BUILD PREFIX configures the folder BUILD with the CAF in PREFIX, whichever CAF it had before.
configure_with_caf() {
  CMAKE_PREFIX_PATH=$3 scripts/bootstrap
  scripts/configure "$1" -B "$2" -U CAF_DIR -D CMAKE_PREFIX_PATH="$3" -D HANSE_BUNDLE_CAF=ON
  [[ $(caf_folder "$2") == "${3%/}"/* ]] || die "Hanse cannot use the CAF in $3; docs/reference/dependencies.md lists the versions that fit"
}

# caf_folder BUILD prints where CMake has found CAF.
caf_folder() { sed -n 's/^CAF_DIR:[A-Z]*=//p' "$1/CMakeCache.txt"; }

# describe_caf BUILD prints the version and the place of the CAF with which BUILD is configured.
describe_caf() {
  local folder version
  folder=$(caf_folder "$1")
  version=$(sed -n 's/^set(PACKAGE_VERSION "\([0-9][^"]*\)")/\1/p' "$folder/CAFConfigVersion.cmake" 2>/dev/null) || true
  echo "CAF ${version:-of an unknown version} in $(sed -E 's#/(lib[^/]*(/[^/]*-linux-[^/]*)?|share)/cmake/CAF$##' <<<"$folder")"
}
