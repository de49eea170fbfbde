// hanse domain export, import: a domain's changes in a sync file, for a site without a connection.
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

command_adder add_sync_file_commands;

namespace {

constexpr std::chrono::hours sync_file_timeout{24}; // the time grows with the file

struct sync_file_options {
  std::string domain, out, answers;
  std::vector<std::string> contents;
};

std::string whole_path(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::absolute(path, unknown).string();
}

void export_sync_file(command_context& c, const sync_file_options& o) {
  if (o.out == "-") return c.usage_error("--out: expected a file, because the node writes it");
  domain_export_request request{o.domain, whole_path(o.out)};
  if (!o.answers.empty()) request.answers = whole_path(o.answers);
  request.contents = o.contents;
  const auto answer = c.ask("write " + o.out, request, sync_file_timeout);
  if (!answer) return;
  c.print(*answer, [&] {
    c.out << "wrote " << size_text(answer->size_bytes) << " that " << answer->readers << " members can read\n";
    for (const auto& name : answer->topics_left_out)
      c.out << "left out the events of " << printable(name) << ", which this node does not keep\n";
  });
}

void import_sync_file(command_context& c, const std::string& file) {
  const auto answer = c.ask("read " + file, domain_import_request{whole_path(file)}, sync_file_timeout);
  if (!answer) return;
  c.print(*answer, [&] {
    c.out << "took " << answer->changes << " changes of members and values, " << answer->events << " events and "
          << answer->blocks << " blocks of content\n";
  });
}

} // namespace

void add_sync_file_commands(CLI::App& domain, command_context& context) {
  auto [writing, o] = add_command(
      domain, context, "export", "Write a domain's changes to a sync file, for a site without a connection",
      export_sync_file,
      "The file has the members, the values, the events of the topics that this node keeps, and the chosen content. "
      "Only members can read it.\n\nExample:\n  hanse domain export lab --answers from-ship.sync --out to-ship.sync");
  writing.add_option("DOMAIN", o.domain, "The domain's identity, or its name")->required();
  writing.add_option("--out", o.out, "The file to write; never overwritten")->required();
  writing.add_option("--answers", o.answers, "The other site's last file, so that what it has is left out");
  writing.add_option("--content", o.contents, "The capability of a file or directory to include")
      ->allow_extra_args(false);
  auto [reading, file] =
      add_command(domain, context, "import", "Read a sync file with a domain's changes", import_sync_file,
                  "Reading a file twice or late does no harm.\n\n"
                  "Example:\n  hanse domain import from-ship.sync");
  reading.add_option("FILE", file, "A file that `hanse domain export` has written")->required();
}

} // namespace hanse::app
