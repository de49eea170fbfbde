# shellcheck shell=bash disable=SC2034
# Sourced by the scripts of this folder: the released commits, and how to get their files.
released=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
repository=$(dirname "$(dirname "$released")")

last_release=0.10 # today's nodes and interface are compatible with this release only

commit_of() { # commit_of VERSION
  case $1 in
  0.1) echo fb4dd99 ;;
  0.2) echo f6b8037 ;;
  0.3) echo ea0bef8e ;;
  0.4) echo c8becbb6 ;;
  0.5) echo 02dad0e8 ;;
  0.6) echo 28473928 ;;
  0.7) echo 0993151a ;;
  0.8) echo 61bc7f65 ;;
  0.9) echo 2f91253b ;;
  0.10) echo 026fe3b1 ;;
  *) echo "no release has the version $1" >&2 && return 1 ;;
  esac
}

# extract VERSION FOLDER [PATH…] copies files of that release from git's history. Without it, the test ends as skipped.
extract() {
  local commit
  commit=$(commit_of "$1")
  if ! git -C "$repository" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: this copy of Hanse lacks commit $commit, the release $1; a full clone has it"
    exit 77
  fi
  mkdir -p "$2"
  git -C "$repository" archive "$commit" "${@:3}" | tar -x -C "$2"
}

# write_template FOLDER NAME VERSION FILE… fills in a release's template as `hanse new engine` does. Later files replace earlier ones.
write_template() {
  local file name
  mkdir -p "$1"
  for file in "${@:4}"; do
    name=$(basename "$file" .in)
    sed -E "s/@(NAME|MODULE|TYPE|WORD)@/$2/g; s/@OFFSET@/2000/; s/@VERSION@/$3.0/" "$file" >"$1/${name/NAME/$2}"
  done
}
