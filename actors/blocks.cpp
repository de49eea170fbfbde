// Encoding costs most, so the calling thread does it, for long content with the help of others.
#include "hanse/actors/blocks.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/blocks/block_database.hpp"
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/actors/blocks/internal/folder_put.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/parts/internal/part_owner.hpp"

#include <deque>
#include <future>

namespace hanse {

using internal::ask;

namespace {

constexpr std::size_t piece_size = 1024 * 1024;        // bytes of content read at once, and of blocks in one message
constexpr std::size_t encoders_max = 3;                // threads of one put; enough to be as fast as a disk
constexpr std::size_t batches_max = 8;                 // sent before the actor has answered
constexpr std::size_t reads_ahead_max = 64;            // blocks that a backup requests before it takes the first
constexpr std::uint32_t part_ms = 250;                 // between two calls of the watch
constexpr auto disk_timeout = std::chrono::minutes{2}; // for a disk that is very busy

/// Makes the requests of one thread during one call.
class block_asker {
public:
  block_asker(const node_core& core, const block_actor& actor, std::chrono::minutes timeout = disk_timeout)
      : core_(core), actor_(actor), timeout_(timeout), self_(core.system) {}

  template <class... Ts>
  auto request(Ts&&... xs) {
    return compat::request(self_.ptr(), actor_, timeout_, std::forward<Ts>(xs)...);
  }

  template <class Result, class Response>
  expected<Result> receive(Response response) {
    return internal::receive<Result>(core_, self_, std::move(response));
  }

  template <class Result, class... Ts>
  expected<Result> call(Ts&&... xs) {
    return receive<Result>(request(std::forward<Ts>(xs)...));
  }

private:
  const node_core& core_;
  const block_actor& actor_;
  std::chrono::minutes timeout_;
  caf::scoped_actor self_;
};

/// Sends the encoded blocks of one put to the actor in few, large messages.
class batch_sender {
public:
  batch_sender(block_asker& to, const identity& domain, time_ms until, std::uint64_t token)
      : to_(to), batch_{domain, until, eris_block_size::large, {}, {}, token} {}

  block_batch empty_batch() const { return {batch_.domain, batch_.until, batch_.size, {}, {}, batch_.put}; }

  /// Sets the size of the blocks that follow.
  expected<unit> use_size(eris_block_size size) {
    if (size != batch_.size) HANSE_CHECK(send());
    batch_.size = size;
    return ok();
  }

  expected<unit> add(const digest& name, byte_view block) {
    if (batch_.bytes.capacity() == 0) batch_.bytes.reserve(piece_size + stored_block_size_max);
    batch_.names.push_back(name);
    append(batch_.bytes, block);
    if (batch_.bytes.size() < piece_size) return ok();
    return send();
  }

  expected<unit> send(block_batch batch) {
    if (flights_.size() >= batches_max) HANSE_CHECK(land());
    flights_.push_back(to_.request(put_atom_v, std::move(batch)));
    return ok();
  }

  expected<unit> finish(const digest& root) {
    HANSE_CHECK(send());
    while (!flights_.empty()) HANSE_CHECK(land());
    return to_.call<unit>(flush_atom_v, batch_.put, root);
  }

private:
  expected<unit> send() {
    if (batch_.names.empty()) return ok();
    return send(std::exchange(batch_, empty_batch()));
  }
  expected<unit> land() {
    auto first = std::move(flights_.front());
    flights_.pop_front();
    return to_.receive<unit>(std::move(first));
  }

  block_asker& to_;
  block_batch batch_;
  std::deque<decltype(std::declval<block_asker&>().request(put_atom_v, block_batch{}))> flights_;
};

/// Reads until `piece` is full or the source has ended.
expected<std::size_t> fill(const content_source& source, std::span<std::byte> piece) {
  std::size_t size = 0;
  while (size < piece.size()) {
    HANSE_TRY(const auto read, source(piece.subspan(size)));
    if (read == 0) break;
    size += read;
  }
  return size;
}

/// A piece of long content, encoded into leaves. They do not depend on each other.
struct encoded_leaves {
  block_batch batch;
  std::vector<eris_pair> pairs;
};

/// `piece.bytes` is content that fills blocks of `piece.size`.
encoded_leaves encode_leaves(const eris_key& secret, block_batch piece) {
  encoded_leaves result{std::move(piece), {}};
  const auto size = bytes_of(result.batch.size);
  for (std::span rest{result.batch.bytes}; rest.size() >= size; rest = rest.subspan(size)) {
    result.pairs.push_back(make_eris_leaf(secret, rest.first(size), rest.first(size)));
    result.batch.names.push_back(result.pairs.back().reference);
  }
  return result;
}

/// Encodes one content and adds its size to `progress`. `piece` is a buffer of piece_size bytes.
expected<eris_capability> encode_part(const content_source& source, const eris_key& secret, batch_sender& blocks,
                                      bytes& piece, put_progress& progress, const put_watch& watch) {
  const auto before = progress.bytes;
  HANSE_TRY(auto size, fill(source, piece));
  const auto block = recommended_block_size(size);
  HANSE_CHECK(blocks.use_size(block));
  eris_encoder encoder{block, secret, [&blocks](const digest& name, byte_view data) { return blocks.add(name, data); }};
  std::deque<std::future<encoded_leaves>> pieces; // in threads of their own
  const auto take = [&]() -> expected<unit> {
    auto done = pieces.front().get();
    pieces.pop_front();
    for (const auto& leaf : done.pairs) HANSE_CHECK(encoder.add_leaf(leaf));
    return blocks.send(std::move(done.batch));
  };
  for (; size == piece_size; progress.bytes = before + encoder.content_size()) {
    if (watch && !watch(progress)) return errc::cancelled;
    if (pieces.size() == encoders_max) HANSE_CHECK(take());
    auto next = blocks.empty_batch();
    next.bytes = std::exchange(piece, bytes(piece_size));
    pieces.push_back(std::async(encode_leaves, secret, std::move(next)));
    HANSE_TRY(size, fill(source, piece));
  }
  while (!pieces.empty()) HANSE_CHECK(take());
  progress.bytes = before + encoder.content_size();
  if (watch && !watch(progress)) return errc::cancelled;
  HANSE_CHECK(encoder.update(byte_view{piece}.first(size)));
  progress.bytes = before + encoder.content_size();
  return encoder.finish();
}

/// Copies a put to other members, and returns how that has ended.
expected<spread_state> replicate_put(block_asker& to, const replicate_request& request, std::uint64_t size,
                                     const put_watch& watch) {
  HANSE_TRY(const auto token, to.call<std::uint64_t>(keep_atom_v, request));
  for (;;) {
    HANSE_TRY(auto state, to.call<spread_state>(keep_atom_v, token, part_ms));
    if (state.done) return state;
    if (watch && !watch({size, state.replicas})) return errc::cancelled;
  }
}

} // namespace

std::vector<protocol_id> block_node_protocols(const storage_registry& storage) {
  auto all = storage.known();
  all.push_back(removal_protocol());
  return all;
}

std::optional<eris_capability> content_left_by(const error& failed_put) {
  const auto at = failed_put.detail.rfind("urn:eris:");
  if (failed_put != errc::threshold_not_met || at == std::string::npos) return std::nullopt;
  const auto content = parse_eris_urn(std::string_view{failed_put.detail}.substr(at));
  return content ? std::optional{*content} : std::nullopt;
}

expected<std::unique_ptr<node_blocks>> node_blocks::start(node& n, node_domains& domains, block_options options) {
  const auto core = n.core();
  auto disk = std::make_shared<block_disk>();
  const auto durable = !options.directory.empty() && !options.table;
  if (durable) {
    HANSE_TRY(disk->table, block_database::open(options.directory / "blocks.db", options.vfs));
  } else {
    disk->table = options.table ? options.table : std::make_shared<memory_block_table>();
  }
  core->services->random().fill(options.store.scrub_start.bytes);
  HANSE_TRY(disk->store, block_store::open(*disk->table, options.store));
  disk->store->clock_lead_ms = [services = core->services] { return services->clock_lead_ms(); };
  disk->own.emplace(*disk->store, *disk->table, durable ? options.directory / "puts.db" : std::filesystem::path{});
  HANSE_CHECK(disk->own->recover(core->services->now_ms()));
  if (core->has_mirror) { // the actor never blocks on these writes, so that it serves blocks while the mirror is away
    HANSE_TRY(const auto db, core->durable->disk());
    HANSE_TRY(auto copies, put_copies::open(*db.lock()));
    HANSE_CHECK(disk->own->keep_copies(std::move(copies), [store = core->store](std::vector<record> changes) {
      compat::anon_send(store, write_atom_v, std::move(changes));
    }));
    HANSE_TRY(disk->absent_puts, disk->own->absent_puts(core->services->now_ms()));
  }
  const auto owner = core->parts.lock();
  auto setup = std::make_shared<const block_setup>(block_setup{
      options.storage, std::move(options.quotas), options.store.quota_bytes, !owner || owner->is_lasting()});
  using impl = block_actor::stateful_impl<block_shell>;
  const bool is_simulated = core->services->run_actors([] { return true; }); // then no actor may have its own thread
  const auto& threads = core->services->threads();
  auto actor = durable && !is_simulated
                   ? internal::spawn_on<block_actor, impl, caf::detached>(threads, n.system(), core, domains.handle(),
                                                                          std::move(disk), std::move(setup))
                   : internal::spawn_on<block_actor, impl>(threads, n.system(), core, domains.handle(), std::move(disk),
                                                           std::move(setup));
  std::unique_ptr<node_blocks> result{new node_blocks{core, domains.handle(), actor}};
  std::set<std::string> names;
  for (const auto& id : block_node_protocols(options.storage)) names.insert(id.name);
  for (const auto& name : names) HANSE_CHECK(n.register_service(name, caf::actor_cast<service_actor>(actor)));
  domains.subscribe(caf::actor_cast<domain_listener_actor>(actor));
  compat::anon_send(domains.handle(), use_blocks_atom_v, caf::actor_cast<caf::strong_actor_ptr>(actor));
  return result;
}

expected<eris_key> node_blocks::secret_of(const put_request& wish) {
  HANSE_TRY(const auto answer, ask<std::vector<bytes>>(*core_, domains_, get_secret_atom_v, wish.domain));
  return secret_for(wish, *core_, answer);
}

/// `write` gives each file and manifest to its argument, and returns the root.
expected<content_kept> node_blocks::put_parts(const put_request& wish,
                                              const std::function<expected<eris_capability>(const part_writer&)>& write,
                                              const put_watch& watch) {
  HANSE_TRY(const auto secret, secret_of(wish));
  content_kept kept;
  kept.until = wish.lease_ms == 0 ? lease_forever : core_->services->now_ms() + wish.lease_ms;
  block_asker to{*core_, actor_};
  HANSE_TRY(const auto token, to.call<std::uint64_t>(put_atom_v, wish.domain, std::uint64_t{kept.until}));
  batch_sender blocks{to, wish.domain, kept.until, token};
  bytes piece(piece_size);
  put_progress progress;
  const auto root =
      write([&](const content_source& source) { return encode_part(source, secret, blocks, piece, progress, watch); });
  const auto stored = root ? blocks.finish(root->root.reference) : root.error();
  if (!stored) {
    (void)to.call<unit>(remove_atom_v, token); // if this fails, the node's next start removes the blocks
    return stored.error();
  }
  kept.content = *root;
  kept.bytes = progress.bytes;
  if (wish.replicas == 0U) return kept;
  HANSE_TRY(auto copies, replicate_put(to, {wish.domain, *root, wish.replicas, kept.until}, kept.bytes, watch));
  return with_all_replicas(std::move(kept), wish, std::move(copies));
}

expected<content_kept> node_blocks::put(const put_request& wish, const content_source& source, const put_watch& watch) {
  const auto write = [&source](const part_writer& add) { return add(source); };
  return put_parts(wish, write, watch);
}

expected<content_kept> node_blocks::put_folder(const put_request& wish, const content_source& stream,
                                               const put_watch& watch) {
  const auto write = [&stream](const part_writer& add) { return internal::store_folder(stream, add); };
  return put_parts(wish, write, watch);
}

expected<std::uint64_t> node_blocks::remove(const identity& domain, const eris_capability& content, bool force) {
  block_asker to{*core_, actor_, std::chrono::hours{1}}; // the time grows with the content
  return to.call<std::uint64_t>(remove_atom_v, get_request{domain, content}, force);
}

expected<std::uint64_t> node_blocks::erase(const identity& domain, const identity& member) {
  block_asker to{*core_, actor_, std::chrono::hours{1}};
  return to.call<std::uint64_t>(remove_atom_v, domain, member);
}

expected<unit> node_blocks::read_all(const std::filesystem::path& ledger_copy, const block_taker& take) {
  block_asker to{*core_, actor_, std::chrono::hours{1}};
  const auto list_after = [&to](const digest& after, std::uint32_t count) {
    return to.call<std::vector<block_entry>>(list_atom_v, after, count);
  };
  HANSE_TRY(const auto last, to.call<std::uint64_t>(load_atom_v, ledger_copy.string()));
  for (digest after;;) {
    HANSE_TRY(const auto page, list_after(after, block_verify_max));
    if (page.empty()) return ok();
    std::deque<decltype(to.request(load_atom_v, after))> reads;
    auto unread = page.begin();
    for (const auto& block : page) {
      if (reads.size() <= reads_ahead_max / 2) // in bursts, so that the two threads seldom wake each other
        for (; unread != page.end() && reads.size() < reads_ahead_max; ++unread)
          if (unread->position <= last) reads.push_back(to.request(load_atom_v, unread->info.name));
      const auto before = std::exchange(after, block.info.name);
      if (block.position > last) continue;
      HANSE_TRY(const auto found, to.receive<std::vector<bytes>>(std::move(reads.front())));
      reads.pop_front();
      if (!found.empty()) {
        HANSE_CHECK(take(block, found.front()));
        continue;
      }
      HANSE_TRY(const auto again, list_after(before, 16)); // it is damaged, or was removed meanwhile
      const auto is_same = [&block](const block_entry& e) { return e.info.name == block.info.name; };
      if (std::ranges::any_of(again, is_same)) HANSE_CHECK(take(block, {}));
    }
  }
}

expected<content_kept> node_blocks::put(const put_request& wish, byte_view content) {
  return put(wish, internal::source_of(content));
}

expected<content_progress> node_blocks::get(const get_request& wish, const content_sink& sink, const get_watch& watch) {
  block_asker to{*core_, actor_}; // the actor cancels the get when this is destroyed
  HANSE_TRY(const auto token, to.call<std::uint64_t>(find_atom_v, wish));
  const auto ask_on = [&] { return to.request(find_atom_v, token, part_ms); };
  std::optional next{ask_on()};
  for (;;) {
    HANSE_TRY(auto part, to.receive<content_part>(*std::move(next)));
    if (!part.done) next.emplace(ask_on()); // so that it is decoded while the sink writes
    if (!part.bytes.empty()) HANSE_CHECK(sink(part.bytes));
    if (part.done) return std::move(part.progress);
    if (watch && !watch(part.progress)) return errc::cancelled;
  }
}

expected<bytes> node_blocks::get(const identity& domain, const eris_capability& content, std::size_t size_max) {
  bytes all;
  get_request wish{domain, content, {}, 0, size_max};
  HANSE_CHECK(get(wish, [&all](byte_view part) -> expected<unit> {
    append(all, part);
    return ok();
  }));
  return all;
}

expected<block_report> node_blocks::report() {
  return ask<block_report>(*core_, actor_, list_atom_v);
}

expected<unit> node_blocks::await_members(const identity& domain, std::size_t members, std::uint32_t timeout_ms) {
  expected<unit> result = errc::not_found;
  (void)core_->changes->wait(*core_->services, timeout_ms, [&] { // after a timeout, `result` says how far it got
    const auto all = report();
    if (!all) return result = all.error(), true;
    const auto d = std::ranges::find(all->domains, domain, &block_domain_report::domain);
    const auto here = d == all->domains.end() || d->protocol.empty() ? 0 : d->members;
    result =
        error{errc::timed_out, std::to_string(here) + " of " + std::to_string(members) + " members exchange blocks"};
    if (d != all->domains.end() && d->why.code != errc::none) return result = d->why, true;
    if (here < members) return false;
    return result = ok(), true;
  });
  return result;
}

expected<std::vector<block_entry>> node_blocks::list(const digest& after, std::uint32_t count) {
  return ask<std::vector<block_entry>>(*core_, actor_, list_atom_v, after, count);
}

expected<std::uint64_t> node_blocks::collect() {
  block_asker to{*core_, actor_};
  return to.call<std::uint64_t>(collect_atom_v);
}

expected<verify_result> node_blocks::verify(const std::function<bool(const verify_result&)>& watch) {
  block_asker to{*core_, actor_};
  verify_result all;
  while (!all.complete) {
    HANSE_TRY(const auto some, to.call<verify_result>(verify_atom_v, all.last, block_verify_max / 4));
    all.checked += some.checked;
    all.corrupt += some.corrupt;
    all.last = some.last;
    all.complete = some.complete;
    if (watch && !watch(all)) return errc::cancelled;
  }
  return all;
}

} // namespace hanse
