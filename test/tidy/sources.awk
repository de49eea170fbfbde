# Reads C++ sources and prints what sources.sh judges:
#   called FUNCTION FILE     a function of a public header below actors/
#   uncalled FUNCTION FILE   such a function whose name stands nowhere but in its declaration and definition
# Usage: awk -f sources.awk FILES. Works on text as clang-format leaves it; macros that hide braces would confuse it.
FNR == 1 { finish(); path = FILENAME }
{
  gsub(/\\\\|\\"|\\'/, "")
  gsub(/"[^"]*"|'[^']'/, "0")
  sub(/\/\/.*/, "")
  words = $0
  gsub(/[^A-Za-z0-9_]+/, " ", words)
  n = split(words, word, " ")
  for (i = 1; i <= n; ++i) ++said[word[i]]
  if ($0 ~ /^ *#/ || in_macro) { in_macro = /\\$/; next }
  text = text " " $0
}
END {
  finish()
  for (f in header) print (said[f] > declared[f] ? "called" : "uncalled"), f, header[f]
}

# Takes `text`, which is a whole file, apart at braces and semicolons. `scope` is "class", "namespace" or "" for code.
function finish(    part, mark, statement, depth, scope, outer) {
  part = text
  text = ""
  scope[0] = "namespace"
  while (match(part, /[{};]/)) {
    mark = substr(part, RSTART, 1)
    statement = statement substr(part, 1, RSTART - 1)
    part = substr(part, RSTART + 1)
    if (mark == "}") {
      if (depth == 0) continue
      --depth
      # A data member may go on behind the braces of its initialiser. A function or a class ends here.
      statement = declares_data(outer[depth]) ? outer[depth] "{}" : ""
      continue
    }
    if (scope[depth] != "") note_function(statement)
    if (mark == "{") {
      outer[depth] = statement
      scope[++depth] = scope_of(scope[depth - 1], statement)
    }
    statement = ""
  }
}

function plain(s) { # without template arguments, access labels and attributes
  while (gsub(/<[^<>]*>/, "", s)) {}
  gsub(/\[\[[^]]*\]\]|(public|private|protected) *:/, "", s)
  sub(/^ +/, "", s)
  sub(/^template */, "", s)
  return s
}

function scope_of(around, s) {
  s = plain(s)
  if (around == "" || s ~ /[()=]/) return ""
  if (s ~ /^(class|struct|union) /) return "class"
  return s ~ /^(inline )?(namespace|extern)( |$)/ ? "namespace" : ""
}

function declares_data(s) {
  s = plain(s)
  if (s ~ /^(using|typedef|friend|static|constexpr|class|struct|union|enum|namespace|extern|return|explicit|virtual) /) return 0
  sub(/[={].*/, "", s)
  return s !~ /[()]|operator/ && s ~ /[a-z_0-9*&] +[a-z_][a-z_0-9]*( *\[[^]]*\])*( *,.*)?( *: *[0-9]+)? *$/
}

function note_function(s,    at, function_name) {
  s = plain(s)
  if (s ~ /^(using|typedef|friend|return|static_assert|alignas)/ || s ~ /operator/ || !(at = index(s, "("))) return
  s = substr(s, 1, at - 1)
  if (s ~ /=/ || !match(s, /[a-z_][a-z_0-9]*$/) || substr(s, RSTART - 1, 1) == "~") return
  function_name = substr(s, RSTART)
  ++declared[function_name]
  if (path ~ /(^|\/)(crypto|protocols|transport|domains)\/.*\.hpp$/ && path !~ /\/(internal|actors|apps)\//) header[function_name] = path
}
