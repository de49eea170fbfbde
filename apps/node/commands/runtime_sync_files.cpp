// The control commands behind `hanse domain export` and `hanse domain import`.
#include "hanse/actors/domain_news.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/text/json/json_members.hpp"
#include "hanse/text/text_file.hpp"

#include <cstdio>
#include <fcntl.h>
#include <unistd.h>

namespace hanse::app {

namespace {

using nlohmann::json;

expected<content_source> open_sync_file(const std::string& path, const node_life& life) {
  const auto file = std::make_shared<unique_fd>(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!*file) return io_failure(path, errno);
  return content_source{[file, path, &life](std::span<std::byte> into) -> expected<std::size_t> {
    if (life.is_ending()) return error{errc::cancelled, "the node stops"};
    const auto size = ::read(file->get(), into.data(), into.size());
    if (size < 0) return io_failure(path, errno);
    return static_cast<std::size_t>(size);
  }};
}

control_result domain_export(const node_parts& n, const node_life& life, control_request& r) {
  const auto path = absolute_path(r.in, "file", true), answers = absolute_path(r.in, "answers");
  news_request request;
  r.in.each("contents", [&request](object_reader& content) {
    auto& pieces = request.contents.emplace_back();
    for (const auto& urn : content.texts("parts")) {
      if (const auto piece = parse_eris_urn(urn))
        pieces.push_back(*piece);
      else
        content.problem("parts", "expected capabilities, urn:eris:…");
    }
  });
  HANSE_TRY(request.domain, read_domain(n, r));
  HANSE_TRY(request.answers, answers.empty() ? content_source{} : open_sync_file(answers, life));
  if (::access(path.c_str(), F_OK) == 0) return io_failure(path, EEXIST);
  const auto unfinished = path + ".unfinished";
  const unique_fd file{::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644)};
  if (!file) return io_failure(path, errno);
  auto written = write_news(n, request, [&](byte_view data) {
    return life.is_ending() ? error{errc::cancelled, "the node stops"} : write_all(file.get(), data, path);
  });
  if (written && (::fsync(file.get()) != 0 || ::rename(unfinished.c_str(), path.c_str()) != 0))
    written = io_failure(path, errno);
  if (written) return HANSE_MEMBERS((*written), size_bytes, readers, topics_left_out);
  ::unlink(unfinished.c_str());
  return written.error();
}

control_result domain_import(const node_parts& n, const node_life& life, control_request& r) {
  const auto path = absolute_path(r.in, "file", true);
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto source, open_sync_file(path, life));
  HANSE_TRY(const auto read, read_news(n, source));
  if (read.problems.empty()) return HANSE_MEMBERS(read, domain, writer, changes, events, blocks, problems);
  auto what = "this node has taken only a part of the file, with " + std::to_string(read.changes) + " changes, " +
              std::to_string(read.events) + " events and " + std::to_string(read.blocks) + " blocks";
  for (const auto& problem : read.problems) what += "; " + problem;
  return error{errc::truncated, what};
}

} // namespace

command_table sync_file_commands(const node_parts& n, const node_life& life) {
  return {{"domain_export", command_of(domain_export, n, life)}, {"domain_import", command_of(domain_import, n, life)}};
}

} // namespace hanse::app
