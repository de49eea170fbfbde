// hanse man and hanse completion. Both read the parser's tree of commands, so they say what --help says. Manual pages
// are for man(7).
#include "hanse/cli/command.hpp"
#include "hanse/text/templates.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <ostream>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr const char* manual_date = "2026-11-25"; // of the release; a build's date would make builds differ

/// Escapes text for roff: no control lines, no escapes, hyphens that can be copied.
std::string roff(std::string_view text) {
  std::string out;
  bool at_start = true;
  for (char c : text) {
    if (at_start && (c == '.' || c == '\'')) out += "\\&";
    at_start = c == '\n';
    if (c == '\\')
      out += "\\e";
    else if (c == '-')
      out += "\\-";
    else
      out += c;
  }
  return out;
}

/// Returns the options of a command in the order of declaration, positional ones first.
std::vector<const CLI::Option*> options_of(const CLI::App& app) {
  auto all = app.get_options();
  if (const auto* parent = app.get_parent()) // newer versions of CLI11 also return the options that fall through
    for (const auto* inherited : parent->get_options()) std::erase(all, inherited);
  std::stable_partition(all.begin(), all.end(), [](const CLI::Option* o) { return o->get_positional(); });
  return all;
}

/// Returns "-h" and "--help"; nothing for a positional option.
std::vector<std::string> words_of(const CLI::Option& option) {
  std::vector<std::string> words;
  for (const auto& s : option.get_snames()) words.push_back("-" + s);
  for (const auto& l : option.get_lnames()) words.push_back("--" + l);
  return words;
}

/// Whether an option of this name takes a value.
bool takes_value(const CLI::App& app, const std::string& word) {
  const auto* o = word.starts_with('-') ? app.get_option_no_throw(word) : nullptr;
  return o && o->get_items_expected_max() > 0;
}

void options(std::ostream& out, const CLI::App& app) {
  for (const auto* o : options_of(app)) {
    const auto names = o->get_positional() ? o->get_name(true) : joined(words_of(*o));
    out << ".TP\n\\fB" << roff(names) << "\\fR";
    if (!o->get_positional() && o->get_items_expected_max() > 0) out << " \\fI" << roff(o->get_type_name()) << "\\fR";
    out << '\n' << roff(o->get_description());
    if (!o->get_default_str().empty()) out << " [default: " << roff(o->get_default_str()) << ']';
    out << '\n';
  }
}

/// Prints a footer as paragraphs. Lines that begin with two spaces stay as they are.
void footer(std::ostream& out, const std::string& text) {
  std::istringstream lines{text};
  enum { begin, plain, gap, literal } before = begin;
  for (std::string line; std::getline(lines, line);) {
    const bool indented = line.starts_with("  ");
    if (before == literal && !indented) out << ".fi\n.RE\n";
    if (indented && before != literal) out << ".RS 4\n.nf\n";
    if (line.empty()) {
      before = before == begin ? begin : gap;
      continue;
    }
    if (!indented && before == plain) out << ".br\n";
    if (!indented && (before == gap || before == literal)) out << ".PP\n";
    out << roff(indented ? line.substr(2) : line) << '\n';
    before = indented ? literal : plain;
  }
  if (before == literal) out << ".fi\n.RE\n";
}

std::string synopsis(const CLI::App& app) {
  std::string text;
  for (const auto* o : options_of(app))
    if (o->get_positional()) text += o->get_required() ? " " + o->get_name(true) : " [" + o->get_name(true) + "]";
  if (!subcommands_of(app).empty()) text += " COMMAND …";
  return text;
}

void print_section(std::ostream& out, const CLI::App& app, const std::string& path) {
  out << ".SS " << roff(path) << '\n';
  out << roff(app.get_description()) << ".\n.PP\n\\fB" << roff(path) << "\\fR [OPTIONS]" << roff(synopsis(app)) << '\n';
  options(out, app);
  if (auto text = app.get_footer(); !text.empty()) {
    out << ".PP\n";
    footer(out, text);
  }
  for (const auto* sub : subcommands_of(app)) print_section(out, *sub, path + " " + sub->get_name());
}

/// Writes the manual page of the program, or of a command and its subcommands.
std::string manual_page(const CLI::App& app, const std::string& path) {
  std::ostringstream out;
  auto name = path;
  std::replace(name.begin(), name.end(), ' ', '-');
  auto title = name;
  std::transform(title.begin(), title.end(), title.begin(), [](unsigned char c) { return std::toupper(c); });
  out << ".TH " << roff(title) << " 1 " << manual_date << " \"hanse " HANSE_VERSION "\" \"Hanse\"\n";
  out << ".SH NAME\n" << roff(name) << " \\- " << roff(app.get_description()) << '\n';
  out << ".SH SYNOPSIS\n\\fB" << roff(path) << "\\fR [OPTIONS]" << roff(synopsis(app)) << '\n';
  out << ".SH OPTIONS\n";
  options(out, app);
  if (auto text = app.get_footer(); !text.empty()) {
    out << ".SH NOTES\n";
    footer(out, text);
  }
  if (auto all = subcommands_of(app); !all.empty()) {
    out << ".SH COMMANDS\n";
    for (const auto* sub : all) print_section(out, *sub, path + " " + sub->get_name());
  }
  out << ".SH SEE ALSO\n";
  if (path != "hanse")
    out << ".BR hanse (1)\n";
  else
    out << "The documents in docs/ of the sources.\n";
  return out.str();
}

void man(command_context& c, const CLI::App& program, const std::vector<std::string>& words, const std::string& out) {
  const CLI::App* app = &program;
  std::string path = "hanse";
  for (const auto& word : words) {
    app = subcommand_of(*app, word);
    path += " " + word;
    if (!app) return c.usage_error("there is no command `" + path + "`");
  }
  if (out.empty()) {
    c.out << manual_page(*app, path);
    return;
  }
  std::vector<std::pair<const CLI::App*, std::string>> pages{{app, path}};
  for (const auto* sub : subcommands_of(*app)) pages.emplace_back(sub, path + " " + sub->get_name());
  for (const auto& [command, name] : pages) {
    auto file = name + ".1";
    std::replace(file.begin(), file.end(), ' ', '-');
    if (auto written = replace_file(fs::path{out} / file, manual_page(*command, name)); !written)
      return c.fail("write the manual", written.error());
  }
}

} // namespace

std::vector<const CLI::App*> subcommands_of(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* sub) { return !sub->get_name().empty(); });
}

const CLI::App* subcommand_of(const CLI::App& app, std::string_view name) {
  for (const auto* sub : subcommands_of(app))
    if (sub->get_name() == name) return sub;
  return nullptr;
}

void complete(const CLI::App& program, const std::vector<std::string>& words, std::ostream& out) {
  const auto* app = &program;
  bool is_value = false;
  for (std::size_t i = 0; i + 1 < words.size(); ++i) {
    const auto* next = is_value ? nullptr : subcommand_of(*app, words[i]);
    is_value = !is_value && !next && (takes_value(*app, words[i]) || takes_value(program, words[i]));
    if (next) app = next;
  }
  if (is_value || words.empty()) return;
  const auto add = [&](const std::string& word, const std::string& about) {
    if (word.starts_with(words.back())) out << word << '\t' << about << '\n';
  };
  if (words.back().starts_with('-')) {
    for (const auto* o : options_of(*app))
      for (const auto& word : words_of(*o)) add(word, o->get_description());
  } else {
    for (const auto* sub : subcommands_of(*app)) add(sub->get_name(), sub->get_description());
  }
}

void add_manual_commands(CLI::App& program, command_context& context) {
  auto* m = program.add_subcommand("man", "Print the manual page of hanse or of a command");
  auto words = std::make_shared<std::vector<std::string>>();
  auto out = std::make_shared<std::string>();
  m->add_option("COMMAND", *words, "The command; by default the whole program");
  m->add_option("--out", *out, "Write the page and one for each command below it into this directory")
      ->type_name("DIR");
  m->footer("Example:\n  hanse man node init | man -l -");
  m->callback([&program, &context, words, out] { man(context, program, *words, *out); });

  auto* c = program.add_subcommand("completion", "Print the script that completes commands in a shell");
  auto shell = std::make_shared<std::string>();
  c->add_option("SHELL", *shell, "bash, zsh or fish")->required()->check(CLI::IsMember({"bash", "zsh", "fish"}));
  c->footer("Example:\n  source <(hanse completion bash)");
  c->callback([&context, shell] {
    for (const auto& script : completion_scripts())
      if (script.name == *shell) context.out << script.text;
  });
}

} // namespace hanse::app
