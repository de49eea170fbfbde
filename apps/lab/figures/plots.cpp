#include "hanse/lab/figures/plots.hpp"

#include "hanse/lab/platforms/child_process.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/templates.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

constexpr std::size_t plot_data_size_max = 1 << 30; // bytes
constexpr std::size_t plot_problem_size_max = 4096; // bytes of what the script has printed

nlohmann::json json_of_axis(const plot_axis& axis) {
  const auto end = [](std::optional<double> value) { return value ? nlohmann::json(*value) : nlohmann::json{}; };
  return {{"label", axis.label},
          {"scale", axis.is_logarithmic ? "log" : "linear"},
          {"range", nlohmann::json::array({end(axis.from), end(axis.to)})},
          {"ticks", axis.ticks}};
}

nlohmann::json json_of_line(const plot_line& line) {
  std::vector<double> x, y, margins = line.margins;
  for (const auto& point : line.points) {
    x.push_back(point.first);
    y.push_back(point.second);
  }
  margins.resize(x.size());
  return {{"label", line.label},
          {"x", x},
          {"y", y},
          {"half_width", margins},
          {"theory_of", line.theory_of ? nlohmann::json(*line.theory_of) : nlohmann::json{}}};
}

/// Users keep their copies of the script, so a later release may add keys but must keep these.
nlohmann::json json_of_plot(const plot& p) {
  auto lines = nlohmann::json::array();
  for (const auto& line : p.lines) lines.push_back(json_of_line(line));
  return {{"file", p.file},
          {"title", p.title},
          {"caption", p.caption},
          {"x", json_of_axis(p.x)},
          {"y", json_of_axis(p.y)},
          {"lines", lines},
          {"legend", p.legend},
          {"faults", p.faults},
          {"fault_opacity", p.fault_opacity},
          {"categories", p.categories}};
}

/// Removes the pictures of the experiment before, which would otherwise pass for those of the new tables.
void remove_earlier_pictures(const std::filesystem::path& out, const std::string& stem) {
  const auto text = read_text_file(out / (stem + ".json"), plot_data_size_max);
  std::error_code is_missing;
  for (const auto& earlier : nlohmann::json::parse(text ? *text : "[]", nullptr, false)) {
    if (!earlier.contains("file") || !earlier["file"].is_string()) continue;
    for (const auto* extension : {".svg", ".pdf", ".png"}) {
      const std::filesystem::path file = earlier["file"].get<std::string>() + extension;
      if (file.parent_path().empty() || file.parent_path() == stem) std::filesystem::remove(out / file, is_missing);
    }
  }
}

/// Returns why the script has not drawn the plots, or an empty text.
std::string run_plot_script(const std::filesystem::path& script) {
  const auto command = "`python3 " + shell_word(script.string()) + '`';
  if (const char* wanted = std::getenv("HANSE_PLOTS"); wanted && std::string_view{wanted} == "off")
    return "HANSE_PLOTS is off; run " + command;
  if (struct stat file{}; ::stat(script.c_str(), &file) == 0 && file.st_uid != ::geteuid())
    return "their script belongs to another user; read it, and run " + command;
  // A virtual environment may lack the matplotlib that the system has.
  for (const char* python : {"python3", "/usr/bin/python3"}) {
    std::string said; // the last line of a traceback names the problem
    const auto keep = [&said](std::string_view piece) -> expected<unit> {
      said = said.substr(said.size() - std::min(said.size(), plot_problem_size_max)).append(piece);
      return ok();
    };
    // The safe path keeps a file such as json.py beside the results from replacing a module.
    const auto ran = run_tool({"sh", "-c", R"(PYTHONSAFEPATH=1 exec "$0" -- "$1" 2>&1)", python, script.string()},
                              {.output = keep, .ends_with_caller = true});
    if (ran) return "";
    if (said.contains("No module named 'matplotlib'") || ran.error().detail.contains("status 127")) continue;
    while (said.ends_with('\n')) said.pop_back();
    return "their script has failed: " + (said.empty() ? ran.error().detail : said.substr(said.rfind('\n') + 1)) +
           "; run " + command + " to see where, or delete the script to get Hanse's own again";
  }
  return "they need matplotlib; install it with `apt install python3-matplotlib` or `pip install matplotlib`, and "
         "run " +
         command;
}

} // namespace

std::string plot_text(const std::string& text) {
  std::string escaped;
  for (const char c : printable(text)) escaped += c == '$' ? "\\$" : std::string{c};
  return escaped;
}

expected<std::string> write_plots(const std::filesystem::path& out, const std::string& stem,
                                  const std::vector<plot>& plots) {
  std::vector<std::string> entries;
  for (const auto& p : plots) entries.push_back(to_line(json_of_plot(p)));
  remove_earlier_pictures(out, stem);
  HANSE_CHECK(replace_file(out / (stem + ".json"), "[\n" + joined(entries, ",\n") + "\n]\n"));
  const auto script = out / (stem + ".py");
  if (std::error_code unreadable; !std::filesystem::exists(script, unreadable))
    HANSE_CHECK(replace_file(script, plot_script().front().text));
  const auto problem = run_plot_script(script);
  return problem.empty() ? "" : "No plots were drawn, because " + problem;
}

} // namespace hanse::app
