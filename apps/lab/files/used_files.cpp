#include "hanse/lab/files/used_files.hpp"

#include "hanse/lab/files/engine_program.hpp"
#include "hanse/text/text_file.hpp"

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

bool is_readable(const fs::path& path) {
  return ::access(path.c_str(), R_OK) == 0;
}

/// Whether Hanse or a tool keeps its own records under this name, beside the files of a project.
bool is_by_product(const fs::path& name) {
  constexpr std::array patterns{
      "__pycache__",     ".git", "shard-[0-9]*-of-[0-9]*.json*", "compare-progress.jsonl", "sim-failure-[0-9]*",
      "slurm-[0-9]*.out"};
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
      if (python->program.front() == "-m") add_main_module(python->program.at(1));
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

  /// Adds what the Python files that were found so far can import.
  void add_imports() {
    if (found.python.empty() && std::ranges::any_of(found.all, is_python)) found.python = "python3";
    if (found.python.empty()) return;
    for (const auto& entry : python_path()) {
      if (!(entry.string() + '/').starts_with(here_.string() + '/')) continue;
      found.named.insert(entry);
      is_file(entry) ? void(found.all.insert(entry)) : add_modules_in(entry, true);
    }
    add_imported_folders();
  }

private:
  static bool is_file(const fs::path& path) {
    std::error_code missing;
    return fs::is_regular_file(path, missing);
  }

  static bool is_python(const fs::path& path) { return path.extension() == ".py"; }

  void add_main_module(const std::string& dotted_name) {
    const auto top = dotted_name.substr(0, dotted_name.find('.'));
    if (!is_file(here_ / (top + ".py")) && !is_readable(here_ / top)) return; // it is installed
    program_folders_.insert(here_);
    add_modules_in(here_ / top, true);
  }

  /// Returns whether the word is the name of a file.
  bool add_word(const fs::path& word) {
    if (!is_file(word)) return false;
    const bool is_script = is_python(word) || word.extension() == ".sh";
    const bool is_near = word.is_relative() || word.string().starts_with(here_.string() + '/');
    if (!is_script && (!is_near || word.filename().string().starts_with("python"))) return true;
    if (add_named(word) && is_python(word)) program_folders_.insert((here_ / word).lexically_normal().parent_path());
    return true;
  }

  /// Adds the modules and whole packages in a folder. With `is_deep`, also those below it, except in a virtual
  /// environment.
  void add_modules_in(const fs::path& folder, bool is_deep) {
    std::error_code failed, missing; // the program says which module it misses
    for (fs::directory_iterator entry{folder, failed}, end; !failed && entry != end; entry.increment(failed)) {
      const auto& path = entry->path();
      if (!is_readable(path) || is_by_product(path.filename())) continue;
      if (is_python(path) || is_file(path / "__init__.py"))
        (void)add_tree(path);
      else if (is_deep && entry->is_directory(missing) && !is_file(path / "pyvenv.cfg") &&
               (!entry->is_symlink(missing) || followed_.insert(fs::canonical(path, missing)).second))
        add_modules_in(path, true);
    }
  }

  /// A folder without `__init__.py` beside a program is a package only if a module imports it.
  void add_imported_folders() {
    for (const auto& folder : program_folders_) add_modules_in(folder, false);
    std::set<fs::path> read;
    std::set<std::string> tried;
    while (read.size() < found.all.size())
      for (const auto& file : std::set{found.all}) {
        if (!read.insert(file).second || !is_python(file)) continue;
        for (const auto& name : imports_of(file))
          if (tried.insert(name).second)
            for (const auto& folder : program_folders_) add_modules_in(folder / name, true);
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
  std::set<fs::path> program_folders_; ///< Python looks for modules there first
  std::set<fs::path> followed_;        ///< the targets of symbolic links, which may form a circle
};

} // namespace

expected<used_files> find_used_files(const scenario_file& plan, const std::vector<std::string>& more) {
  used_file_finder finder;
  for (const auto& node : plan.nodes) {
    auto config = *node.config;
    for (const auto& program : take_programs(config)) finder.add_command(program.command);
    for (const auto& plugin : config.value("plugins", nlohmann::json::array()))
      if (plugin.is_string()) finder.add_plugin(plugin.get<std::string>());
  }
  finder.add_judges(plan.steps);
  if (!plan.site_file.empty()) HANSE_CHECK(finder.add_named(plan.site_file));
  for (const auto& name : more) HANSE_CHECK(finder.add_named(name));
  finder.add_imports();
  return std::move(finder.found);
}

std::set<fs::path> files_in_parameters(const scenario_file& plan) {
  std::set<fs::path> files;
  std::error_code missing; // most texts name no file
  for (const auto& node : plan.nodes)
    for (const auto& engine : node.config->value("engines", nlohmann::json::array())) {
      if (!engine.contains("parameters")) continue;
      for (const auto& value : engine.at("parameters").flatten())
        if (value.is_string() && fs::is_regular_file(value.get<std::string>(), missing))
          files.insert(fs::absolute(value.get<std::string>(), missing).lexically_normal());
    }
  return files;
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
  for (const auto& folder : python_path()) {
    std::error_code failed, missing;
    if (fs::is_regular_file(folder, missing)) files.insert(folder);
    for (fs::recursive_directory_iterator entry{folder, fs::directory_options::skip_permission_denied, failed}, end;
         !failed && entry != end; entry.increment(failed))
      if (entry->path().extension() == ".py" && entry->is_regular_file(missing) && is_readable(entry->path()))
        files.insert(entry->path());
  }
  return files;
}

} // namespace hanse::app
