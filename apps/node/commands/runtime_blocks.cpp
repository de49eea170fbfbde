// The blocks of the program's node, for `hanse put`, `hanse get` and `hanse block …`. The client passes an open file
// for the content. So the content is not encoded as JSON, the node opens no path that a client names, and files, pipes
// and terminals all work.
#include "hanse/control/line_channel.hpp"
#include "hanse/control/part_stream.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/node/commands/await_domain.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/text/text_file.hpp"

#include <cerrno>
#include <limits.h>
#include <poll.h>
#include <sys/stat.h>

namespace hanse::app {

using nlohmann::json;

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
    return request.progress(line());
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

/// A pipe that poll calls writable takes PIPE_BUF bytes without waiting (pipe(7)).
expected<unit> write_file(int file, byte_view data, std::size_t step, const std::function<bool()>& tell) {
  while (!data.empty()) {
    HANSE_CHECK(await_file(file, POLLOUT, tell));
    const auto n = ::write(file, data.data(), std::min(data.size(), step));
    if (n >= 0) {
      data = data.subspan(static_cast<std::size_t>(n));
      continue;
    }
    if (errno == EPIPE) return error{errc::cancelled, "the reader closed the pipe"};
    if (errno != EINTR && errno != EAGAIN) return failure_of("write", errno);
  }
  return ok();
}

json json_of(const block_domain_report& d, const std::string& name) {
  auto j = HANSE_MEMBERS(d, domain, protocol, why, members, quota_bytes, trees);
  j.update(HANSE_MEMBERS(d.usage, blocks, bytes));
  j.update(HANSE_MEMBERS(d.stats, fetched, served, kept, refused, liars, searches));
  j["name"] = name;
  j["replicas"] = json::array();
  for (const auto& [member, held] : d.replicas) j["replicas"].push_back({{"member", member}, {"bytes", held.bytes}});
  return j;
}

/// The end of a lease in milliseconds since 1970, or null if it has no end.
json until_json(std::uint64_t ms) {
  return ms == lease_forever ? json{} : json(ms);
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

/// Reads the domain of a transfer, and checks all arguments.
expected<identity> read_transfer(const node_parts& n, control_request& r) {
  const auto domain = r.in.text("domain");
  if (r.file < 0) r.in.problem("command", "this command needs an open file, sent with SCM_RIGHTS");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto own, own_domain(n, domain));
  await_domain(n, own); // if the node is no member, the transfer says so
  return own;
}

/// Stores the rest of the client's file.
control_result content_put(const node_parts& n, const node_life& life, control_request& r) {
  constexpr std::uint64_t lease_max_ms = 400ull * 24 * 3600 * 1000; // block_store_config
  put_request wish;
  wish.is_private = r.in.flag("private");
  wish.is_shared = r.in.flag("shared");
  wish.lease_ms = r.in.number("lease_ms", 0, lease_max_ms, 0);
  wish.replicas = r.in.has("replicas") ? std::optional{r.in.count("replicas", 0, 64, 0)} : std::nullopt;
  const auto has_parts = r.in.flag("parts");
  HANSE_TRY(wish.domain, read_transfer(n, r));
  auto tell = make_teller(r, life);
  put_progress latest;
  const auto watch = [&](const put_progress& p) {
    latest = p;
    return tell([&p] {
      std::uint64_t spread = 0, complete = 0;
      for (const auto& replica : p.replicas) spread += replica.blocks, complete += replica.complete;
      return json{{"bytes", p.bytes}, {"spread_blocks", spread}, {"replicas", complete}};
    });
  };
  const auto waiting = [&] { return watch(put_progress{latest}); };
  const content_source read = [&](std::span<std::byte> into) { return read_file(r.file, into, waiting); };
  const auto read_parts = [&](const part_writer& add) {
    return receive_parts(
        read, [&](byte_view answer) { return write_file(r.file, answer, PIPE_BUF, waiting); }, add);
  };
  HANSE_TRY(const auto kept,
            has_parts ? n.blocks->put_parts(wish, read_parts, watch) : n.blocks->put(wish, read, watch));
  auto replicas = json::array();
  for (const auto& replica : kept.replicas)
    replicas.push_back({{"node", replica.node},
                        {"name", name_of(n, replica.node)},
                        {"until_ms", replica.root ? json(replica.root->until) : json{}},
                        {"receipt", replica.root ? json(to_hex(encode(*replica.root))) : json{}}});
  return json{{"content", to_urn(kept.content)},
              {"domain", wish.domain},
              {"bytes", kept.bytes},
              {"until_ms", until_json(kept.until)},
              {"replicas", replicas}};
}

/// Reads the argument "content". Adds a problem if it is no capability.
eris_capability read_capability(control_request& r) {
  const auto capability = parse_eris_urn(r.in.required_text("content"));
  if (capability) return *capability;
  r.in.problem("content", "this is no capability; one begins with urn:eris: and has 106 more characters");
  return {};
}

control_result content_remove(const node_parts& n, control_request& r) {
  const auto content = read_capability(r);
  const auto name = r.in.text("domain");
  const auto force = r.in.flag("force");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto domain, domain_with_content(n, name));
  HANSE_TRY(const auto blocks, n.blocks->remove(domain, content, force));
  return json{{"domain", domain}, {"blocks", blocks}};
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

control_result block_erase(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("domain"), who = r.in.text("member");
  const auto force = r.in.flag("force");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto domain, domain_with_content(n, name));
  HANSE_TRY(const auto member, who.empty() ? identity{} : resolve_member(n, domain, who));
  HANSE_CHECK(check_is_given_up(n, domain, member));
  if (!force)
    return error{errc::bad_value, "this node may have the last copy of these files; add --force to erase them"};
  HANSE_TRY(const auto blocks, n.blocks->erase(domain, member));
  return json{{"domain", domain}, {"blocks", blocks}};
}

/// Writes content to the client's file.
control_result content_get(const node_parts& n, const node_life& life, control_request& r) {
  constexpr std::uint64_t size_max = 1ull << 40;
  get_request wish;
  wish.content = read_capability(r);
  wish.size_max = r.in.number("size_max", 0, size_max, size_max);
  wish.is_kept = r.in.flag("keep");
  const auto from = r.in.text("from");
  if (!from.empty() && !wish.is_kept) r.in.problem("from", "this argument needs `keep`");
  HANSE_TRY(wish.domain, read_transfer(n, r));
  HANSE_TRY(wish.taken_from, from.empty() ? identity{} : resolve_member(n, wish.domain, from));
  if (wish.taken_from == n.node->id()) return error{errc::bad_value, from + " is this node; name another member"};
  struct stat kind {};
  const auto regular = ::fstat(r.file, &kind) == 0 && S_ISREG(kind.st_mode);
  const std::size_t step = regular ? file_write_max : PIPE_BUF;
  auto tell = make_teller(r, life);
  content_progress latest;
  std::uint64_t written = 0;
  bool is_directory = false;
  const auto say = [&] {
    return json{{"bytes", written}, {"blocks_fetched", latest.blocks_fetched}, {"sources", latest.sources.size()}};
  };
  const auto sink = [&](byte_view part) -> expected<unit> {
    HANSE_CHECK(write_file(r.file, part, step, [&] { return tell(say); }));
    if (written == 0) is_directory = begins_like_manifest(part);
    written += part.size();
    return ok();
  };
  HANSE_TRY(const auto done, n.blocks->get(wish, sink, [&](const content_progress& p) {
    latest = p;
    return tell(say);
  }));
  auto sources = json::array();
  for (const auto& [node, blocks] : done.sources)
    if (node != n.node->id()) sources.push_back({{"node", node}, {"name", name_of(n, node)}, {"blocks", blocks}});
  auto answer = HANSE_MEMBERS(done, bytes, blocks_local, blocks_fetched);
  answer.update(
      {{"content", to_urn(wish.content)}, {"domain", wish.domain}, {"sources", sources}, {"directory", is_directory}});
  return answer;
}

control_result block_stat(const node_parts& n) {
  HANSE_TRY(const auto report, n.blocks->report());
  auto answer = HANSE_MEMBERS(report.store, puts, gets, corrupt, scrubbed, scrub_passes, expired, removed, commits);
  answer["gets_under_way"] = report.gets;
  answer["puts_under_way"] = report.spreads;
  answer["domains"] = json::array();
  for (const auto& d : report.domains) {
    const auto known = n.domains->report(d.domain);
    answer["domains"].push_back(json_of(d, known ? known->name : ""));
  }
  return answer;
}

control_result block_list(const node_parts& n, control_request& r) {
  const auto name = from_hex(r.in.text("after"));
  const auto count = r.in.count("count", 1, 1024, 256);
  digest after; // zeros: from the first
  if (!name || (!name->empty() && name->size() != digest::size_bytes))
    r.in.problem("after", "expected the name of a block: 64 hexadecimal digits");
  else
    std::ranges::copy(*name, after.bytes.begin());
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto entries, n.blocks->list(after, count));
  auto list = json::array();
  for (const auto& e : entries) {
    auto leases = json::array();
    for (const auto& l : e.leases)
      leases.push_back({{"domain", l.holder.domain},
                        {"member", l.holder.member ? json(l.holder.member) : json(nullptr)},
                        {"until_ms", until_json(l.until)}});
    list.push_back(
        {{"block", to_hex(e.info.name.view())}, {"size", e.info.size}, {"damaged", e.info.bad}, {"leases", leases}});
  }
  return json{{"blocks", list}};
}

control_result block_gc(const node_parts& n) {
  HANSE_TRY(const auto ended, n.blocks->collect());
  return json{{"ended", ended}};
}

control_result block_verify(const node_parts& n, const node_life& life, control_request& r) {
  HANSE_CHECK(r.check());
  auto tell = make_teller(r, life);
  const auto say = [](const verify_result& v) { return HANSE_MEMBERS(v, checked, corrupt); };
  HANSE_TRY(const auto result,
            n.blocks->verify([&](const verify_result& so_far) { return tell([&] { return say(so_far); }); }));
  return say(result);
}

} // namespace

command_table block_commands(const node_parts& n, const node_life& life) {
  return {{"content_put", command_of(content_put, n, life)},   {"content_get", command_of(content_get, n, life)},
          {"content_remove", command_of(content_remove, n)},   {"block_stat", command_of(block_stat, n)},
          {"block_list", command_of(block_list, n)},           {"block_gc", command_of(block_gc, n)},
          {"block_verify", command_of(block_verify, n, life)}, {"block_erase", command_of(block_erase, n)}};
}

} // namespace hanse::app
