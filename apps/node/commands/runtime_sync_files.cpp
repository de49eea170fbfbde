// The control commands behind `hanse domain export` and `hanse domain import`.
#include "hanse/actors/domain_news.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/domains.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/text/text_file.hpp"

#include <cstdio>
#include <fcntl.h>
#include <unistd.h>

namespace hanse::app {

namespace {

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

expected<domain_export_request::reply> domain_export(const node_parts& n, const node_life& life,
                                                     const domain_export_request& r) {
  const auto& path = r.file.native();
  news_request request;
  HANSE_TRY(request.domain, resolve_domain(n, r.domain));
  for (const auto& urn : r.contents) {
    const auto content = parse_eris_urn(urn);
    if (!content) return error{errc::bad_value, "contents: expected capabilities, urn:eris:…"};
    HANSE_TRY(request.contents.emplace_back(), internal::parts_of_content(*n.blocks, request.domain, *content));
  }
  HANSE_TRY(request.answers, r.answers.empty() ? content_source{} : open_sync_file(r.answers, life));
  if (::access(path.c_str(), F_OK) == 0) return io_failure(path, EEXIST);
  const auto unfinished = path + ".unfinished";
  const unique_fd file{::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644)};
  if (!file) return io_failure(path, errno);
  auto written = write_news(n, request, [&](byte_view data) {
    return life.is_ending() ? error{errc::cancelled, "the node stops"} : write_all(file.get(), data, path);
  });
  if (written && (::fsync(file.get()) != 0 || ::rename(unfinished.c_str(), path.c_str()) != 0))
    written = io_failure(path, errno);
  if (written) return domain_export_request::reply{written->size_bytes, written->readers, written->topics_left_out};
  ::unlink(unfinished.c_str());
  return written.error();
}

expected<domain_import_request::reply> domain_import(const node_parts& n, const node_life& life,
                                                     const domain_import_request& r) {
  HANSE_TRY(const auto source, open_sync_file(r.file, life));
  HANSE_TRY(const auto read, read_news(n, source));
  if (read.problems.empty())
    return domain_import_request::reply{read.domain, read.writer, read.changes, read.events, read.blocks};
  auto what = "this node has taken only a part of the file, with " + std::to_string(read.changes) + " changes, " +
              std::to_string(read.events) + " events and " + std::to_string(read.blocks) + " blocks";
  for (const auto& problem : read.problems) what += "; " + problem;
  return error{errc::truncated, what};
}

} // namespace

command_table sync_file_commands(const node_parts& n, const node_life& life) {
  return {serve<domain_export_request>(domain_export, n, life), serve<domain_import_request>(domain_import, n, life)};
}

} // namespace hanse::app
