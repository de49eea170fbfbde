#include "hanse/lab/files/used_files.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/lab/files/engine_program.hpp"

#include <cctype>
#include <fnmatch.h>
#include <fstream>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

/// Returns the words of a Python file that may name a folder of modules: those in lines that import or that use
/// `sys.path`.
std::set<std::string> imports_of(const fs::path& file) {
  std::set<std::string> names;
  std::ifstream lines{file};
  for (std::string line; std::getline(lines, line);) {
    if (line.find("import") == line.npos && line.find("sys.path") == line.npos) continue;
    const auto ends_word = [](unsigned char c) { return c < 128 && std::isalnum(c) == 0 && c != '_' && c != '-'; };
    std::ranges::replace_if(line, ends_word, ' ');
    std::istringstream words{line};
    for (std::string word; words >> word;) names.insert(word);
  }
  return names;
}

/// Adds the readable Python files below a folder, if there is one.
void add_modules_below(const fs::path& folder, std::set<fs::path>& to) {
  std::error_code failed, missing;
  for (fs::recursive_directory_iterator entry{folder, fs::directory_options::skip_permission_denied, failed}, end;
       !failed && entry != end; entry.increment(failed))
    if (const auto& path = entry->path();
        path.extension() == ".py" && entry->is_regular_file(missing) && ::access(path.c_str(), R_OK) == 0)
      to.insert(path);
}

/// Whether runs leave a file or folder of this name behind. It must not count as a change of their files.
bool is_by_product(const fs::path& name) {
  constexpr std::array patterns{"__pycache__",      ".git",          "shard-*-of-*.json*",
                                "*-progress.jsonl", "sim-failure-*", "compare*.csv",
                                "compare*.svg",     "slurm-*.out",   "compare-record.json"};
  return std::ranges::any_of(patterns, [&](const char* pattern) { return ::fnmatch(pattern, name.c_str(), 0) == 0; });
}

class used_file_finder {
public:
  used_files found;

  /// Adds a file, or a folder with all that it contains.
  expected<unit> add_named(const fs::path& name) {
    auto path = (here_ / name).lexically_normal();
    if (!path.has_filename()) path = path.parent_path();
    found.named.insert(path);
    return add_tree(path);
  }

  void add_plugin(const std::string& name) {
    if (is_file(name) && add_named(name)) found.plugins.insert(name);
  }

  void add_command(const std::vector<std::string>& command) {
    if (const auto python = python_command_of(command)) {
      found.python = python->interpreter.front();
      if (python->program.front() == "-m" && is_module(here_, python->program.at(1))) add_modules_in(here_);
    }
    for (const auto& word : command) {
      if (add_word(word)) continue;
      for (std::size_t from = 0; from < word.size();) { // it may be a text for a shell, or --option=FILE
        const auto to = std::min(word.find_first_of(" \t\n'\"=;|&<>()", from), word.size());
        add_word(word.substr(from, to - from));
        from = to + 1;
      }
    }
  }

  void add_judges(const std::vector<scenario_step>& steps) {
    for (const auto& step : steps) {
      if (step.kind == "check_python") add_word(step.names.front().substr(0, step.names.front().rfind(':')));
      add_judges(step.steps);
    }
  }

  void add_python_path() {
    for (const auto& entry : python_path()) {
      if (found.python.empty() || !(entry.string() + '/').starts_with(here_.string() + '/')) continue;
      found.named.insert(entry);
      is_file(entry) ? void(found.all.insert(entry)) : add_modules_below(entry, found.all);
    }
  }

private:
  static bool is_file(const fs::path& path) {
    std::error_code missing;
    return fs::is_regular_file(path, missing);
  }

  static bool is_module(const fs::path& folder, const std::string& dotted_name) {
    const auto top = dotted_name.substr(0, dotted_name.find('.'));
    return is_file(folder / (top + ".py")) || is_file(folder / top / "__init__.py");
  }

  /// Returns whether the word is the name of a file.
  bool add_word(const fs::path& word) {
    if (!is_file(word)) return false;
    const bool is_python = word.extension() == ".py", is_script = is_python || word.extension() == ".sh";
    const bool is_near = word.is_relative() || word.string().starts_with(here_.string() + '/');
    if (!is_script && (!is_near || word.filename().string().starts_with("python"))) return true;
    if (!add_named(word) || !is_python) return true;
    if (found.python.empty()) found.python = "python3";
    add_modules_in((here_ / word).lexically_normal().parent_path());
    return true;
  }

  void add_modules_in(const fs::path& folder) {
    if (!searched_.insert(folder).second) return;
    std::error_code failed; // the program says which module it misses
    for (fs::directory_iterator entry{folder, failed}, end; !failed && entry != end; entry.increment(failed))
      if (const auto& path = entry->path(); path.extension() == ".py" || is_file(path / "__init__.py"))
        if (::access(path.c_str(), R_OK) == 0) (void)add_tree(path);
    add_imported_folders(folder);
  }

  /// A folder without `__init__.py` is a package only if a module imports it.
  void add_imported_folders(const fs::path& folder) {
    std::set<fs::path> read;
    std::set<std::string> tried;
    while (read.size() < found.all.size())
      for (const auto& file : std::set{found.all}) {
        if (!read.insert(file).second || file.extension() != ".py") continue;
        for (const auto& name : imports_of(file))
          if (tried.insert(name).second) add_modules_below(folder / name, found.all);
      }
  }

  expected<unit> add_tree(const fs::path& path) {
    if (is_file(path)) {
      found.all.insert(path);
      return ok();
    }
    found.folders.insert(path);
    std::error_code failed;
    for (fs::recursive_directory_iterator entry{path, fs::directory_options::follow_directory_symlink, failed}, end;
         !failed && entry != end; entry.increment(failed))
      if (std::error_code missing; is_by_product(entry->path().filename()))
        entry.disable_recursion_pending();
      else if (is_file(entry->path()))
        found.all.insert(entry->path());
      else if (entry->is_directory(missing))
        found.folders.insert(entry->path());
    return failed ? io_failure(path, failed.value()) : ok();
  }

  std::error_code no_current_folder_; // then no relative name is a file
  const fs::path here_ = fs::current_path(no_current_folder_);
  std::set<fs::path> searched_;
};

} // namespace

expected<used_files> find_used_files(const scenario_file& plan, const std::vector<std::string>& more) {
  used_file_finder finder;
  for (const auto& node : plan.nodes) {
    auto config = node.config;
    for (const auto& program : take_programs(config)) finder.add_command(program.command);
    for (const auto& plugin : config.value("plugins", nlohmann::json::array()))
      if (plugin.is_string()) finder.add_plugin(plugin.get<std::string>());
  }
  finder.add_judges(plan.steps);
  finder.add_python_path();
  for (const auto& name : more) HANSE_CHECK(finder.add_named(name));
  return std::move(finder.found);
}

void used_files::merge(used_files other) {
  for (const auto part : {&used_files::all, &used_files::named, &used_files::plugins, &used_files::folders})
    (this->*part).merge(other.*part);
  if (!other.python.empty()) python = other.python;
}

std::vector<fs::path> python_path() {
  std::vector<fs::path> all;
  const auto* path = std::getenv("PYTHONPATH");
  std::istringstream entries{path ? path : ""};
  std::error_code no_current_folder; // then a relative entry names nothing
  for (std::string entry; std::getline(entries, entry, ':');)
    if (!entry.empty()) all.push_back((fs::absolute(entry, no_current_folder) / "").lexically_normal().parent_path());
  return all;
}

std::set<fs::path> files_on_python_path() {
  std::set<fs::path> files;
  for (const auto& entry : python_path())
    if (std::error_code missing; fs::is_regular_file(entry, missing))
      files.insert(entry);
    else
      add_modules_below(entry, files);
  return files;
}

} // namespace hanse::app
