// The blocks of the program's node, for `hanse put`, `hanse get` and `hanse block …`. The client passes an open file
// for the content, or a socket for the stream of a folder. So the node opens no path that a client names, and files,
// pipes and terminals all work.
#include "hanse/control/line_channel.hpp"
#include "hanse/control/requests/content.hpp"
#include "hanse/domains/content/folder_stream.hpp"
#include "hanse/node/commands/await_domain.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/text/text_file.hpp"

#include <cerrno>
#include <limits.h>
#include <poll.h>
#include <ranges>
#include <sys/socket.h>
#include <sys/stat.h>

namespace hanse::app {

namespace {

/// How often to report progress and check whether to stop.
constexpr std::chrono::milliseconds progress_interval{200};
constexpr std::size_t file_write_max = 1024 * 1024;

/// Returns a function that reports progress to the client, but not too often. It returns false when the client has left
/// or the node stops.
auto make_teller(const control_request& request, const node_life& life) {
  return [&request, &life, next = steady_time{}](auto line) mutable {
    if (life.is_ending()) return false;
    if (steady_now() < next) return true;
    next = steady_now() + progress_interval;
    return request.progress(message_of(line()));
  };
}

error failure_of(const char* doing, int number) {
  return {errc::io_error, std::string{doing} + " the file" + io_failure("", number).detail};
}

/// Waits until the file can be read or written. Stops with `cancelled` if `tell` returns false meanwhile.
expected<unit> await_file(int file, short event, const std::function<bool()>& tell) {
  while (!await_poll(file, event, steady_now() + progress_interval))
    if (!tell()) return errc::cancelled;
  return ok();
}

expected<std::size_t> read_file(int file, std::span<std::byte> into, const std::function<bool()>& tell) {
  while (true) {
    HANSE_CHECK(await_file(file, POLLIN, tell));
    const auto n = ::read(file, into.data(), into.size());
    if (n >= 0) return static_cast<std::size_t>(n);
    if (errno != EINTR && errno != EAGAIN) return failure_of("read", errno);
  }
}

/// Writes without blocking for long: a pipe that poll calls writable takes PIPE_BUF bytes at once (pipe(7)).
expected<unit> write_file(int file, mode_t kind, byte_view data, const std::function<bool()>& tell) {
  while (!data.empty()) {
    HANSE_CHECK(await_file(file, POLLOUT, tell));
    const auto size = std::min(data.size(), S_ISREG(kind) ? file_write_max : PIPE_BUF);
    const auto n = S_ISSOCK(kind) ? ::send(file, data.data(), data.size(), MSG_DONTWAIT | MSG_NOSIGNAL)
                                  : ::write(file, data.data(), size);
    if (n >= 0) {
      data = data.subspan(static_cast<std::size_t>(n));
      continue;
    }
    if (errno == EPIPE) return error{errc::cancelled, "the reader closed the pipe"};
    if (errno != EINTR && errno != EAGAIN) return failure_of("write", errno);
  }
  return ok();
}

block_stat_request::domain_blocks domain_blocks_of(const block_domain_report& d, const std::string& name) {
  block_stat_request::domain_blocks made{.domain = d.domain,
                                         .name = name,
                                         .protocol = d.protocol,
                                         .members = d.members,
                                         .quota_bytes = d.quota_bytes,
                                         .trees = d.trees,
                                         .blocks = d.usage.blocks,
                                         .bytes = d.usage.bytes,
                                         .fetched = d.stats.fetched,
                                         .served = d.stats.served,
                                         .kept = d.stats.kept,
                                         .refused = d.stats.refused,
                                         .liars = d.stats.liars,
                                         .searches = d.stats.searches};
  if (d.why != errc::none) made.why = block_stat_request::failure{std::string{to_string(d.why.code)}, d.why.detail};
  for (const auto& [member, held] : d.replicas) made.replicas.push_back({member, held.bytes});
  return made;
}

/// The end of a lease in milliseconds since 1970, or nothing if it has no end.
std::optional<std::uint64_t> lease_end_of(std::uint64_t ms) {
  return ms == lease_forever ? std::nullopt : std::optional{ms};
}

/// The domain that `text` names, or the successor that has inherited it. If `text` is empty, the only domain that this
/// node is in.
expected<identity> own_domain(const node_parts& n, const std::string& text) {
  if (!text.empty()) {
    HANSE_TRY(const auto named, resolve_domain(n, text));
    return n.domains->present_of(named);
  }
  HANSE_TRY(const auto all, n.domains->reports());
  std::vector<const domain_report*> in;
  for (const auto& r : all)
    if (r.role == domain_role::member && !r.heir) in.push_back(&r);
  if (in.size() == 1) return in.front()->domain;
  if (in.empty()) return error{errc::not_found, "this node is in no domain; enter one with `hanse domain join`"};
  std::string names;
  for (const auto* r : in) names += (names.empty() ? "" : ", ") + (r->name.empty() ? to_string(r->domain) : r->name);
  return error{errc::bad_value, "this node is in several domains; choose one with --domain: " + names};
}

/// The same as own_domain, but it also finds a domain that this node has left and still stores content for.
expected<identity> domain_with_content(const node_parts& n, const std::string& text) {
  auto own = own_domain(n, text);
  if (own.code() != errc::not_found) return own;
  if (!text.empty()) return resolve_domain(n, text);
  HANSE_TRY(const auto stored, n.blocks->report());
  if (stored.domains.size() < 2) return stored.domains.empty() ? own : stored.domains.front().domain;
  return error{errc::bad_value, "this node has left several domains; choose one of `hanse block stat` with --domain"};
}

expected<identity> domain_of_transfer(const node_parts& n, const std::string& text) {
  HANSE_TRY(const auto own, own_domain(n, text));
  await_domain(n, own); // if the node is no member, the transfer says so
  return own;
}

expected<unit> check_has_file(const control_request& client) {
  if (client.file >= 0) return ok();
  return error{errc::bad_value, "command: this command needs an open file, sent with SCM_RIGHTS"};
}

expected<eris_capability> parse_capability(const std::string& text) {
  if (const auto capability = parse_eris_urn(text)) return capability;
  return error{errc::bad_value,
               "content: this is no capability; one begins with urn:eris: and has 106 more characters"};
}

/// Stores the rest of the client's file.
expected<content_put_request::reply> content_put(const node_parts& n, const node_life& life,
                                                 const content_put_request& r, control_request& client) {
  HANSE_CHECK(check_has_file(client));
  HANSE_TRY(const auto domain, domain_of_transfer(n, r.domain));
  const put_request wish{domain, r.is_private, r.lease_ms, r.replicas, r.is_shared};
  auto tell = make_teller(client, life);
  put_progress latest;
  const auto watch = [&](const put_progress& p) {
    latest = p;
    return tell([&p] {
      content_put_request::progress line{p.bytes};
      for (const auto& replica : p.replicas) line.spread_blocks += replica.blocks, line.replicas += replica.complete;
      return line;
    });
  };
  const auto waiting = [&] { return watch(put_progress{latest}); };
  const content_source read = [&](std::span<std::byte> into) { return read_file(client.file, into, waiting); };
  HANSE_TRY(const auto kept, r.is_folder ? n.blocks->put_folder(wish, read, watch) : n.blocks->put(wish, read, watch));
  content_put_request::reply reply{to_urn(kept.content), domain, kept.bytes, lease_end_of(kept.until)};
  for (const auto& replica : kept.replicas) {
    reply.replicas.push_back({replica.node, name_of(n, replica.node)});
    if (!replica.root) continue;
    reply.replicas.back().until_ms = replica.root->until;
    reply.replicas.back().receipt = encode(*replica.root);
  }
  return reply;
}

expected<freed_blocks> content_remove(const node_parts& n, const content_remove_request& r) {
  HANSE_TRY(const auto content, parse_capability(r.content));
  HANSE_TRY(const auto domain, domain_with_content(n, r.domain));
  HANSE_TRY(const auto blocks, n.blocks->remove(domain, content, r.force));
  return freed_blocks{domain, blocks};
}

/// Refuses to erase what this node or another member still uses: all of a domain that this node is in, or the replicas
/// of a present member, which would only be made again.
expected<unit> check_is_given_up(const node_parts& n, const identity& domain, const identity& member) {
  HANSE_TRY(const auto all, n.domains->summaries());
  for (const auto& d : all) {
    const bool is_inside = d.role != domain_role::outside && d.role != domain_role::expelled;
    if (!is_inside || (d.domain != domain && std::ranges::count(d.predecessors, domain) == 0)) continue;
    if (!member)
      return error{errc::bad_value, "this node is still in that domain or its successor; run `hanse domain leave` "
                                    "first, or `hanse remove` single files"};
    HANSE_TRY(const auto members, n.domains->members(d.domain));
    if (!d.heir && std::ranges::any_of(members, [&member](const domain_member& m) { return m.view.member == member; }))
      return error{errc::bad_value, "that node is still a member; let it `hanse remove` its files, or expel it first"};
  }
  return ok();
}

expected<freed_blocks> block_erase(const node_parts& n, const block_erase_request& r) {
  HANSE_TRY(const auto domain, domain_with_content(n, r.domain));
  HANSE_TRY(const auto member, r.member.empty() ? identity{} : resolve_member(n, domain, r.member));
  HANSE_CHECK(check_is_given_up(n, domain, member));
  if (!r.force)
    return error{errc::bad_value, "this node may have the last copy of these files; add --force to erase them"};
  HANSE_TRY(const auto blocks, n.blocks->erase(domain, member));
  return freed_blocks{domain, blocks};
}

/// Fetches the first bytes of content, which tell a folder from a file.
expected<bool> is_stored_folder(const node_parts& n, const get_request& request, const get_watch& watch) {
  std::optional<bool> is_folder;
  const auto look = [&is_folder](byte_view part) -> expected<unit> {
    is_folder = begins_like_manifest(part);
    return errc::cancelled;
  };
  const auto got = n.blocks->get({request.domain, request.content}, look, watch);
  if (!got && !is_folder) return got.error();
  return is_folder.value_or(false);
}

/// A get takes the blocks that are here, whichever domain holds them.
expected<unit> check_is_of_domain(const node_parts& n, const identity& domain, const digest& root) {
  auto before = root; // minus one, because `list` begins after the name that it gets
  for (auto& b : before.bytes | std::views::reverse)
    if (std::exchange(b, static_cast<std::byte>(std::to_integer<int>(b) - 1)) != std::byte{0}) break;
  HANSE_TRY(const auto here, n.blocks->list(before, 1));
  if (here.empty() || here.front().info.name != root) return ok();
  HANSE_TRY(const auto present, n.domains->present_of(domain));
  for (const auto& lease : here.front().leases)
    if (const auto holder = n.domains->present_of(lease.holder.domain); holder && *holder == present) return ok();
  return error{errc::not_found, "nobody was found who has a block of it"};
}

/// Writes content to the client's file.
expected<content_get_request::reply> content_get(const node_parts& n, const node_life& life,
                                                 const content_get_request& r, control_request& client) {
  HANSE_TRY(const auto content, parse_capability(r.content));
  if (!r.from.empty() && !r.is_kept) return error{errc::bad_value, "from: this argument needs `keep`"};
  if (r.is_raw && r.is_folder) return error{errc::bad_value, "raw: this argument excludes `folder`"};
  if (!r.is_kept) HANSE_CHECK(check_has_file(client));
  HANSE_TRY(const auto domain, domain_of_transfer(n, r.domain));
  if (r.is_confined) HANSE_CHECK(check_is_of_domain(n, domain, content.root.reference));
  get_request wish{.domain = domain, .content = content, .size_max = r.size_max, .is_kept = r.is_kept};
  HANSE_TRY(wish.taken_from, r.from.empty() ? identity{} : resolve_member(n, domain, r.from));
  if (wish.taken_from == n.node->id()) return error{errc::bad_value, r.from + " is this node; name another member"};
  auto tell = make_teller(client, life);
  content_get_request::progress latest;
  const auto keep_waiting = [&] { return tell([&latest] { return latest; }); };
  const get_watch watch = [&](const content_progress& p) {
    latest = {p.bytes, p.blocks_fetched, p.sources.size()};
    return keep_waiting();
  };
  HANSE_TRY(wish.is_folder, r.is_kept && !r.is_folder && !r.is_raw ? is_stored_folder(n, wish, watch) : r.is_folder);
  struct stat is{};
  const bool is_written = client.file >= 0 && wish.is_folder == r.is_folder;
  if (is_written && ::fstat(client.file, &is) != 0) return failure_of("write", errno);
  std::optional<bool> is_listing;
  const auto sink = [&](byte_view part) -> expected<unit> {
    if (!is_listing) is_listing = begins_like_manifest(part);
    if (*is_listing && !r.is_raw) return content_is_folder();
    return is_written ? write_file(client.file, is.st_mode, part, keep_waiting) : ok();
  };
  HANSE_TRY(const auto done, n.blocks->get(wish, sink, watch));
  content_get_request::reply reply{to_urn(content),     domain,
                                   done.bytes,          done.blocks_local,
                                   done.blocks_fetched, wish.is_folder || is_listing.value_or(false)};
  for (const auto& [node, blocks] : done.sources)
    if (node != n.node->id()) reply.sources.push_back({node, name_of(n, node), blocks});
  return reply;
}

expected<block_stat_request::reply> block_stat(const node_parts& n, const block_stat_request&) {
  HANSE_TRY(const auto report, n.blocks->report());
  const auto& s = report.store;
  block_stat_request::reply reply{s.puts,    s.gets,    s.corrupt, s.scrubbed,  s.scrub_passes,
                                  s.expired, s.removed, s.commits, report.gets, report.spreads};
  for (const auto& d : report.domains) {
    const auto known = n.domains->report(d.domain);
    reply.domains.push_back(domain_blocks_of(d, known ? known->name : ""));
  }
  return reply;
}

expected<block_list_request::reply> block_list(const node_parts& n, const block_list_request& r) {
  if (!r.after.empty() && r.after.size() != digest::size_bytes)
    return error{errc::bad_value, "after: expected the name of a block: 64 hexadecimal digits"};
  digest after; // zeros: from the first
  std::ranges::copy(r.after, after.bytes.begin());
  HANSE_TRY(const auto entries, n.blocks->list(after, r.count));
  block_list_request::reply reply;
  for (const auto& e : entries) {
    reply.blocks.push_back({to_bytes(e.info.name.view()), e.info.size, e.info.bad});
    for (const auto& [block, holder, until] : e.leases)
      reply.blocks.back().leases.push_back(
          {holder.domain, holder.member ? std::optional{holder.member} : std::nullopt, lease_end_of(until)});
  }
  return reply;
}

expected<block_gc_request::reply> block_gc(const node_parts& n, const block_gc_request&) {
  HANSE_TRY(const auto ended, n.blocks->collect());
  return block_gc_request::reply{ended};
}

expected<block_verify_request::reply> block_verify(const node_parts& n, const node_life& life,
                                                   const block_verify_request&, control_request& client) {
  auto tell = make_teller(client, life);
  const auto say = [](const verify_result& v) { return block_verify_request::reply{v.checked, v.corrupt}; };
  HANSE_TRY(const auto result,
            n.blocks->verify([&](const verify_result& so_far) { return tell([&] { return say(so_far); }); }));
  return say(result);
}

} // namespace

command_table block_commands(const node_parts& n, const node_life& life) {
  return {serve<content_put_request>(content_put, n, life),   serve<content_get_request>(content_get, n, life),
          serve<content_remove_request>(content_remove, n),   serve<block_stat_request>(block_stat, n),
          serve<block_list_request>(block_list, n),           serve<block_gc_request>(block_gc, n),
          serve<block_verify_request>(block_verify, n, life), serve<block_erase_request>(block_erase, n)};
}

} // namespace hanse::app
