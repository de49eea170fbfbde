// hanse new: writes a project with an engine or a plug-in, and its test, from apps/templates.
#include "hanse/cli/request_command.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/templates.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t engine_name_size_max = 40;
constexpr std::size_t plugin_name_size_max = 16; ///< it may become the scheme of a transport

/// Whether `name` is valid as a name in C++ and as an engine type in a configuration.
bool fits(const std::string& name) {
  auto lower = [](char c) { return c >= 'a' && c <= 'z'; };
  return !name.empty() && lower(name[0]) && std::all_of(name.begin(), name.end(), [&](char c) {
    return lower(c) || (c >= '0' && c <= '9') || c == '_';
  }) && name.find("__") == name.npos;
}

/// Names that Python takes for something else than a module of the project: its keywords, its standard library, and
/// the packages that an engine imports.
constexpr std::string_view python_names =
    " abc aifc and annotationlib antigravity argparse array as assert ast async asynchat asyncio asyncore atexit "
    "audioop await base64 bdb binascii bisect break builtins bz2 calendar cgi cgitb chunk class cmath cmd code "
    "codecs codeop collections colorsys compileall compression concurrent configparser contextlib contextvars "
    "continue copy copyreg crypt csv ctypes curses dataclasses datetime dbm decimal def del difflib dis distutils "
    "doctest elif else email encodings ensurepip enum errno except faulthandler fcntl filecmp fileinput finally "
    "fnmatch for fractions from ftplib functools gc genericpath getopt getpass gettext glob global graphlib grp "
    "gzip hanse hashlib heapq hmac html http idlelib if imaplib imghdr imp import importlib in inspect io ipaddress "
    "is itertools json keyword lambda lib2to3 linecache locale logging lzma mailbox mailcap marshal math mimetypes "
    "mmap modulefinder msgpack msilib msvcrt multiprocessing netrc nis nntplib nonlocal not nt ntpath nturl2path "
    "numbers opcode operator optparse or os ossaudiodev pass pathlib pdb pickle pickletools pipes pkgutil platform "
    "plistlib poplib posix posixpath pprint profile profiling pstats pty pwd py_compile pyclbr pydoc pydoc_data "
    "pyexpat queue quopri raise random re readline reprlib resource return rlcompleter runpy sched secrets select "
    "selectors shelve shlex shutil signal site sitecustomize smtpd smtplib sndhdr socket socketserver spwd sqlite3 "
    "sre_compile sre_constants sre_parse ssl stat statistics string stringprep struct subprocess sunau symtable sys "
    "sysconfig syslog tabnanny tarfile telnetlib tempfile termios test textwrap this threading time timeit tkinter "
    "token tokenize tomllib trace traceback tracemalloc try tty turtle turtledemo types typing unicodedata unittest "
    "urllib usercustomize uu uuid venv warnings wave weakref webbrowser while winreg winsound with wsgiref xdrlib "
    "xml xmlrpc yield zipapp zipfile zipimport zlib zoneinfo ";

/// The types of the engines that every node has. A plug-in cannot register them again.
constexpr std::string_view builtin_type_names = " calculator caller counter echo file_receiver file_sender journal ";

bool is_listed_in(std::string_view names, const std::string& name) {
  return names.find(' ' + name + ' ') != names.npos;
}

std::string replaced(std::string_view text, const std::vector<std::pair<std::string_view, std::string>>& places) {
  std::string result{text};
  for (const auto& [place, value] : places)
    for (auto at = result.find(place); at != result.npos; at = result.find(place, at + value.size()))
      result.replace(at, place.size(), value);
  return result;
}

struct project_options {
  std::string name, out;
  std::string kind; ///< of a plug-in; empty for an engine
  bool in_python = false, is_durable = false;
};

std::vector<template_file> plugin_files(const std::string& kind) {
  std::vector<template_file> files;
  for (const auto& [name, text] : plugin_templates()) {
    if (name == kind + ".cpp")
      files.push_back({"plugin.cpp", text});
    else if (name == kind + ".json")
      files.push_back({"conformance.json", text});
    else if (!name.ends_with(".cpp") && !name.ends_with(".json"))
      files.push_back({name, text});
  }
  return files;
}

/// Returns the files of a project. A durable one has another engine and another test.
std::vector<template_file> project_files(const project_options& o) {
  if (!o.kind.empty()) return plugin_files(o.kind);
  auto files = o.in_python ? python_templates() : engine_templates();
  if (!o.is_durable) return files;
  for (const auto& durable : durable_templates())
    for (auto& file : files)
      if (file.name == durable.name) file = durable;
  return files;
}

expected<unit> write_project(const project_options& o, const fs::path& directory) {
  const auto& name = o.name;
  std::error_code failed;
  if (fs::exists(directory, failed)) return error{errc::already_exists, directory.string() + ": already exists"};
  fs::create_directories(directory, failed);
  if (failed) return error{errc::io_error, directory.string() + ": " + failed.message()};
  const auto module = o.in_python && is_listed_in(python_names, name) ? name + "_engine" : name;
  const auto type = is_listed_in(builtin_type_names, name) ? "my_" + name : name;
  for (const auto& file : project_files(o)) {
    auto path = directory / replaced(file.name, {{"NAME", module}});
    auto text = replaced(file.text, {{"@NAME@", name},
                                     {"@MODULE@", module},
                                     {"@TYPE@", type},
                                     {"@KIND@", o.kind},
                                     {"@WORD@", replaced(name, {{"_", "-"}})},
                                     {"@RUNNER@", o.kind == "transport" || o.kind == "carrier" ? "cluster" : "sim"},
                                     {"@VERSION@", HANSE_VERSION}});
    HANSE_CHECK(write_new_file(path, text, 0644));
  }
  return ok();
}

void new_project(command_context& c, const project_options& o) {
  const auto& name = o.name;
  const auto in_python = o.in_python;
  const std::string what = o.kind.empty() ? "an engine" : "a plug-in";
  const auto size_max = o.kind.empty() ? engine_name_size_max : plugin_name_size_max;
  if (!fits(name) || name.size() > size_max)
    return c.usage_error(what + "'s name has 1 to " + std::to_string(size_max) +
                         " of a-z, 0-9 and \"_\" and begins with a letter; found \"" + name + "\"");
  if (name == "hanse" || name.starts_with("hk1") || name.starts_with("hg1"))
    return c.usage_error("\"hanse\" is the library's name, and hk1 and hg1 begin identities; choose another name");
  const auto directory = fs::path{o.out.empty() ? name : o.out};
  if (auto done = write_project(o, directory); !done) return c.fail("make the project", done.error());
  c.print({{"name", name}, {"directory", directory.string()}}, [&] {
    c.out << "made   " << (directory / "").string() << " with " << what << " and its test\n"
          << "next   cd " << shell_word(directory.string())
          << (in_python ? ", and see README.md\n"
                        : " && cmake -B build && cmake --build build && ctest --test-dir build\n");
  });
}

} // namespace

void add_new_commands(CLI::App& program, command_context& context) {
  auto& n = add_group(program, "new", "Create a project", "hanse new engine greeter");
  auto [e, o] =
      add_command(n, context, "engine",
                  "Create a project with an engine: interface, state, test, plug-in, configuration", new_project,
                  "The project builds and passes its test wherever CMake finds Hanse and CAF.\n\n"
                  "Example:\n  hanse new engine greeter");
  e.add_option("NAME", o.name, "The engine's name: a-z, 0-9 and \"_\"")->required();
  e.add_option("--out", o.out, "The directory to make; by default ./NAME")->type_name("DIR");
  e.add_flag("--python", o.in_python, "Write the engine in Python instead of C++");
  e.add_flag("--durable", o.is_durable, "Write an engine whose state survives a crash, and a test that crashes it");
  auto [p, plugin] = add_command(
      n, context, "plugin",
      "Create a project with a transport, a routing policy or a protocol, and its conformance test", new_project,
      "The project builds and passes its test wherever CMake finds Hanse and CAF.\n\n"
      "Example:\n  hanse new plugin dissemination ring");
  p.add_option("KIND", plugin.kind, "What the plug-in brings; a transport has streams, a carrier sealed messages")
      ->required()
      ->check(CLI::IsMember({"transport", "carrier", "policy", "dissemination", "storage"}));
  p.add_option("NAME", plugin.name, "Its name: a-z, 0-9 and \"_\"")->required();
  p.add_option("--out", plugin.out, "The directory to make; by default ./NAME")->type_name("DIR");
}

} // namespace hanse::app
