#include "hanse/protocols/blocklace/lace_sync.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <bit>

// The messages are arrays `[kind, 1, …]`. They travel in bodies of `hanse.domain/1.0` (domains/domain_message.hpp).
//
//   kind       body, and its meaning below it
//   1 root     [1, 1, hash bin 32]
//              hash of all creators and their tips
//   2 buckets  [2, 1, n ≤ 10, hashes bin 16·2^n]
//              the answer to a root that differs
//   3 vector   [3, 1, n, mask, reply?, archive?, [[creator, [seq, tip, …]], …]]
//              the tips in the buckets that differ
//   4 want     [4, 1, [id, …]]
//              requests at most 256 blocks
//   5 blocks   [5, 1, more?, [block, …]]
//              blocks in the order in which the sender accepted them
//   6 tip ask  [6, 1]
//              asks for the sender's newest block that the receiver has
//   7 tip      [7, 1, nil / block]
//              the answer to a tip ask
//   8 archive  [8, 1, checkpoint bin ≤ 65536]
//              the blocks that the receiver lacks are in the archive that this operation names
//
// In a vector, `reply?` says whether the sender expects a vector in return, and `archive?` whether it would fetch an
// archive.
//
// A *tip* is a block that is in the past of no other block of its creator. A creator that forked may have several.
//
// - The root is the BLAKE2b-256 of `hanse-lace-root-v1` and, for each creator in ascending order, its 33 bytes and the
//   ids of its tips by descending (seq, id).
// - A creator is in bucket (key byte 0 + 256 · key byte 1) mod 2^n. A bucket's hash is computed like the root over the
//   creators in it, but with `hanse-lace-bucket-v1`, and cut to 16 bytes.
// - Bucket i is in the vector iff bit i mod 8 of byte i / 8 of the mask is set.
//
// A node requests a missing predecessor at most four times, so a forged pointer costs little.

namespace hanse {

namespace {

enum class kind : std::uint8_t {
  root = 1,
  buckets = 2,
  vector = 3,
  want = 4,
  blocks = 5,
  tip_ask = 6,
  tip = 7,
  archive = 8
};
constexpr std::uint64_t lace_sync_version = 1;
constexpr std::size_t bucket_hash_size = 16;
constexpr std::size_t tips_max = lace_branches_max; ///< tips of one creator in a vector
constexpr unsigned log2_buckets_max = 10;
constexpr std::size_t block_framing_bytes = 5;
/// How long a node waits for the rest of a history. Larger: a slow link gets more time. Smaller: a member that pretends
/// to have more delays its expulsion less.
constexpr time_ms rest_of_history_ms = 30'000;
constexpr time_ms rest_of_history_pause_ms = 570'000; ///< between two such waits

template <class... Values>
bytes message(kind k, const Values&... values) {
  return internal::encode_array(k, lace_sync_version, values...);
}

std::size_t bucket_of(const identity& creator, unsigned log2_count) {
  const auto o = creator.bytes();
  const auto n = std::to_integer<std::size_t>(o[0]) | std::to_integer<std::size_t>(o[1]) << 8;
  return n & ((std::size_t{1} << log2_count) - 1);
}

} // namespace

lace_sync::lace_sync(blocklace& lace, random_source& random, const lace_sync_config& config)
    : lace_(lace), random_(random), config_(config), rounds_(config.forward_ms) {}

void lace_sync::set_peers(std::vector<identity> peers) {
  std::erase(peers, lace_.self());
  std::ranges::sort(peers);
  peers.erase(std::unique(peers.begin(), peers.end()), peers.end());
  for (const auto& former : peers_)
    if (!std::ranges::binary_search(peers, former)) lace_.forget(former);
  peers_ = std::move(peers);
  if (budgets_.size() > 2 * peers_.size() + 16) budgets_.clear();
}

// --- the overlay ---

void lace_sync::follow(lace_overlay overlay) {
  const auto has_gone = [&](const identity& node) { return !std::ranges::binary_search(overlay.neighbours, node); };
  std::erase_if(forwards_, [&](const auto& f) { return has_gone(f.first); });
  std::erase_if(new_neighbours_, has_gone);
  std::ranges::set_difference(overlay.neighbours, overlay_.neighbours,
                              std::inserter(new_neighbours_, new_neighbours_.end()));
  overlay_ = std::move(overlay);
}

std::vector<identity> lace_sync::near_peers() const {
  std::vector<identity> near;
  std::ranges::set_difference(peers_, overlay_.distant, std::back_inserter(near));
  return near;
}

void lace_sync::forward(time_ms now, std::vector<peer_message>& send) {
  if (now < rounds_.next() || (forwards_.empty() && new_neighbours_.empty())) return;
  rounds_.note_round(now);
  for (auto& [to, blocks] : std::exchange(forwards_, {})) {
    std::size_t size = 0;
    for (const auto b : blocks) size += lace_.graph()[b].wire.size();
    if (size > config_.forward_bytes_max)
      new_neighbours_.insert(to);
    else
      send_blocks(to, std::move(blocks), now, send);
  }
  for (const auto& to : std::exchange(new_neighbours_, {})) send_root(to, send);
}

// --- what is here, as tips ---

lace_sync::tips lace_sync::tips_of(creator_index c) const {
  const auto& g = lace_.graph();
  tips out;
  for (const auto t : g.tips_of(c)) out.push_back({g[t].seq, g[t].id});
  std::ranges::sort(out, std::greater<>{});
  return out;
}

void lace_sync::refresh() {
  if (!std::exchange(is_stale_, false)) return;
  vector_.clear();
  const auto& g = lace_.graph();
  for (creator_index c = 0; c < g.creators(); ++c)
    if (auto t = tips_of(c); !t.empty()) vector_.emplace(g.creator_id(c), std::move(t));
  bytes all;
  for (const auto& [creator, tips] : vector_) {
    append(all, creator.wire());
    for (const auto& t : tips) append(all, t.id.view());
  }
  root_ = blake2b_256({as_byte_view("hanse-lace-root-v1"), all});
}

digest lace_sync::root() {
  refresh();
  return root_;
}

std::vector<digest> lace_sync::bucket_hashes(unsigned log2_count) const {
  std::vector<bytes> content(std::size_t{1} << log2_count);
  for (const auto& [creator, tips] : vector_) {
    auto& c = content[bucket_of(creator, log2_count)];
    append(c, creator.wire());
    for (const auto& t : tips) append(c, t.id.view());
  }
  std::vector<digest> out;
  for (const auto& c : content) out.push_back(blake2b_256({as_byte_view("hanse-lace-bucket-v1"), c}));
  return out;
}

// --- budgets ---

std::size_t lace_sync::allowance(const identity& peer, time_ms now) {
  const auto full = 2 * config_.peer_bytes_per_s;
  const auto [b, is_new] = budgets_.try_emplace(peer, budget{full, now});
  auto& left = b->second;
  if (!is_new && now > left.since_ms) {
    const auto ms = std::min<std::uint64_t>(now - left.since_ms, 10'000);
    left.bytes = std::min<std::size_t>(full, left.bytes + config_.peer_bytes_per_s * ms / 1000);
    left.since_ms = now;
  }
  return left.bytes;
}

void lace_sync::spend(const identity& peer, std::size_t bytes) {
  auto& left = budgets_[peer].bytes;
  left -= std::min(left, bytes);
  stats_.bytes_sent += bytes;
}

// --- messages ---

expected<unit> lace_sync::receive(const identity& from, byte_view body, time_ms now, std::vector<peer_message>& send,
                                  lace_effects& lace_out) {
  msgpack_reader in{body};
  const auto fields = in.array(16);
  const auto k = static_cast<kind>(in.unsigned_integer(UINT8_MAX));
  if (in.unsigned_integer() != lace_sync_version) in.fail(errc::bad_version);
  constexpr std::array<std::size_t, 9> wanted{0, 3, 4, 7, 3, 4, 2, 3, 3};
  const auto at = static_cast<std::size_t>(k);
  if (in.good() && (at == 0 || at >= wanted.size())) in.fail(errc::bad_type);
  if (in.good() && fields != wanted[at]) in.fail(errc::bad_value);
  if (!in.good()) return ++stats_.bad, in.finish();
  if (until_ != no_block && k > kind::want) return error{errc::permission_denied, "no member of the domain any more"};
  refresh();
  switch (k) {
  case kind::root:
    on_root(from, in, send);
    break;
  case kind::buckets:
    on_buckets(from, in, now, send);
    break;
  case kind::vector:
    HANSE_CHECK(on_vector(from, in, now, send));
    break;
  case kind::want:
    on_want(from, in, now, send);
    break;
  case kind::blocks:
    on_blocks(from, in, now, send, lace_out);
    break;
  case kind::tip_ask:
    on_tip_ask(from, send);
    break;
  case kind::tip:
    on_tip(from, in, lace_out);
    break;
  case kind::archive:
    on_archive(from, in, now);
    break;
  }
  auto done = in.finish();
  if (!done) ++stats_.bad;
  return done;
}

expected<unit> lace_sync::inform(const identity& from, byte_view body, block_index until, time_ms now,
                                 std::vector<peer_message>& send) {
  lace_effects none;
  until_ = until;
  auto done = receive(from, body, now, send, none);
  until_ = no_block;
  return done;
}

void lace_sync::send_root(const identity& to, std::vector<peer_message>& send) {
  on_compare(to);
  refresh();
  send.push_back({to, message(kind::root, root_)});
}

void lace_sync::on_root(const identity& from, msgpack_reader& in, std::vector<peer_message>& send) {
  const auto theirs = internal::read_digest(in);
  if (in.good() && theirs == root_) is_partial_ = false;
  if (!in.good() || waits_for_archive() || theirs == root_) return;
  const auto log2_count = std::clamp<unsigned>(std::bit_width(vector_.size() / 4), 3, log2_buckets_max);
  bytes hashes;
  for (const auto& h : bucket_hashes(log2_count)) append(hashes, h.view().first(bucket_hash_size));
  send.push_back({from, message(kind::buckets, log2_count, hashes)});
}

void lace_sync::on_buckets(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send) {
  const auto log2_count = static_cast<unsigned>(in.unsigned_integer(log2_buckets_max));
  const auto theirs = in.blob_exactly(bucket_hash_size << log2_count);
  if (!in.good() || theirs.empty() || waits_for_archive()) return;
  const auto own = bucket_hashes(log2_count);
  std::vector<bool> differs(own.size());
  for (std::size_t i = 0; i < own.size(); ++i)
    differs[i] = !equal(own[i].view().first(bucket_hash_size), theirs.subspan(i * bucket_hash_size, bucket_hash_size));
  if (std::ranges::find(differs, true) != differs.end()) send_vector(from, log2_count, differs, true, now, send);
}

/// Sends the tips of the creators in the buckets that differ. `wants_reply`: the peer may answer with its own tips.
void lace_sync::send_vector(const identity& to, unsigned log2_count, const std::vector<bool>& buckets, bool wants_reply,
                            time_ms now, std::vector<peer_message>& send) {
  bytes mask((buckets.size() + 7) / 8);
  for (std::size_t i = 0; i < buckets.size(); ++i)
    if (buckets[i]) mask[i / 8] |= static_cast<std::byte>(1U << (i % 8));
  auto budget = std::min<std::size_t>(allowance(to, now), body_size_max / 2);
  msgpack_writer entries;
  std::size_t count = 0;
  for (const auto& [creator, tips] : vector_) {
    if (!buckets[bucket_of(creator, log2_count)] || entries.size() > budget) continue;
    entries.array(2);
    entries.blob(creator.wire());
    const auto shown = std::min(tips.size(), tips_max);
    entries.array(2 * shown);
    for (const auto& t : std::span{tips}.first(shown)) internal::write_values(entries, t.seq, t.id);
    ++count;
  }
  const auto list = [&](msgpack_writer& out) {
    out.array(count);
    out.raw(entries.view());
  };
  send.push_back({to, message(kind::vector, log2_count, mask, wants_reply, accepts_archives(now), list)});
  spend(to, send.back().body.size());
}

expected<unit> lace_sync::on_vector(const identity& from, msgpack_reader& in, time_ms now,
                                    std::vector<peer_message>& send) {
  const auto log2_count = static_cast<unsigned>(in.unsigned_integer(log2_buckets_max));
  const auto mask = in.blob_exactly(((std::size_t{1} << log2_count) + 7) / 8);
  const auto wants_reply = in.boolean();
  const auto accepts_archives = in.boolean();
  const auto count = in.array(codec_tokens_max);
  std::map<identity, tips> theirs;
  for (std::size_t i = 0; i < count && in.good(); ++i) {
    in.array_exactly(2);
    const auto creator = internal::read_identity(in);
    auto& t = theirs[creator];
    for (auto n = in.array(2 * tips_max) / 2; n > 0 && in.good(); --n) {
      const auto seq = in.unsigned_integer(wire_number_max);
      t.push_back({seq, internal::read_digest(in)});
    }
  }
  HANSE_CHECK(in.finish());
  std::vector<bool> buckets(std::size_t{1} << log2_count);
  for (std::size_t i = 0; i < buckets.size(); ++i)
    buckets[i] = (mask[i / 8] & static_cast<std::byte>(1U << (i % 8))) != std::byte{};
  const auto& g = lace_.graph();
  std::vector<block_index> lacking;
  for (const auto& [creator, tips] : vector_)
    if (buckets[bucket_of(creator, log2_count)]) collect_above(*g.find_creator(creator), theirs[creator], lacking);
  if (accepts_archives && until_ == no_block && is_for_archive(lacking)) {
    ++stats_.archives_named;
    send.push_back({from, message(kind::archive, archive_voucher_)}); // it compares again when it has the archive
  } else if (!lacking.empty()) {
    send_blocks(from, std::move(lacking), now, send);
  }
  const auto is_new = [&](const tip& t) { return g.find(t.id) == no_block; };
  if (wants_reply && !waits_for_archive() &&
      std::ranges::any_of(theirs, [&](const auto& e) { return std::ranges::any_of(e.second, is_new); }))
    send_vector(from, log2_count, buckets, false, now, send);
  return ok();
}

/// Adds the blocks of a creator that a peer with the tips `theirs` lacks.
void lace_sync::collect_above(creator_index c, const tips& theirs, std::vector<block_index>& lacking) const {
  const auto& g = lace_.graph();
  std::map<std::uint32_t, std::uint32_t> have; // lane -> blocks of it
  for (const auto& t : theirs)
    for (auto b = g.find(t.id); b != no_block && g[b].creator == c;) {
      auto& place = have[g[b].lane];
      if (place >= g[b].place) break;
      place = g[b].place;
      b = g[g.lane(g[b].lane).front()].self_prev;
    }
  for (const auto l : g.lanes_of(c)) {
    const auto& chain = g.lane(l);
    const auto known = have.find(l);
    for (auto i = known == have.end() ? 0 : known->second; i < chain.size(); ++i) lacking.push_back(chain[i]);
  }
}

void lace_sync::send_blocks(const identity& to, std::vector<block_index> blocks, time_ms now,
                            std::vector<peer_message>& send) {
  const auto& g = lace_.graph();
  std::erase_if(blocks, [&](block_index b) {
    return g[b].bare // accepted only from an archive
           || (until_ != no_block && !g.in_past(b, until_));
  });
  const bool holds_back = std::erase_if(blocks, [&](block_index b) { return !lace_.may_send(b); }) > 0;
  if (holds_back && until_ != no_block) uninformed_.insert(to); // peers get them from `publish`
  std::ranges::sort(blocks, {}, [&](block_index b) { return g[b].stored_at; });
  const auto budget = std::min(config_.answer_bytes_max, allowance(to, now));
  std::size_t sent = 0;
  for (std::size_t i = 0; i < blocks.size() && sent < budget;) {
    const auto first = i;
    std::size_t bytes = 0;
    while (i < blocks.size() && (i == first || bytes + g[blocks[i]].wire.size() <= config_.message_bytes_max) &&
           sent + bytes < budget)
      bytes += g[blocks[i++]].wire.size() + block_framing_bytes;
    sent += bytes;
    const auto list = [&](msgpack_writer& out) {
      out.array(i - first);
      for (auto j = first; j < i; ++j) out.blob(g[blocks[j]].wire.view());
    };
    stats_.blocks_sent += i - first;
    send.push_back({to, message(kind::blocks, i < blocks.size() && sent >= budget, list)});
  }
  spend(to, sent);
}

void lace_sync::on_blocks(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send,
                          lace_effects& lace_out) {
  const bool more = in.boolean();
  const auto count = in.array(codec_tokens_max);
  std::vector<shared_bytes> blocks;
  for (std::size_t i = 0; i < count && in.good(); ++i) blocks.push_back(shared_bytes::copy_of(in.blob(block_size_max)));
  if (!in.good()) return;
  std::size_t size = 0, largest = 0;
  for (const auto& wire : blocks) {
    size += wire.size() + block_framing_bytes;
    largest = std::max(largest, wire.size());
  }
  const bool is_full = size + largest + largest / 8 > config_.message_bytes_max; // only the last message says `more`
  const auto earlier = lace_out.size(), known = lace_.accepted().size();
  lace_.accept(from, blocks, lace_out);
  if (lace_.accepted().size() > known) note_arrival(more || is_full, now);
  for (const auto& effect : std::span{lace_out}.subspan(earlier))
    if (const auto* accepted = std::get_if<lace_accepted>(&effect))
      for (const auto& to : overlay_.neighbours)
        if (to != from) std::ranges::copy(accepted->blocks, std::back_inserter(forwards_[to]));
  is_stale_ = true;
  if (more) compare(from, now, send);
}

void lace_sync::note_arrival(bool is_partial, time_ms now) noexcept {
  is_partial_ = is_partial;
  if (is_partial && (rest_due_ms_ == 0 || now >= rest_due_ms_ + rest_of_history_pause_ms))
    rest_due_ms_ = now + rest_of_history_ms;
}

void lace_sync::publish(const lace_publish& own, time_ms now, std::vector<peer_message>& send) {
  const auto body = message(kind::blocks, false, std::array{own.wire});
  const auto near = near_peers();
  for (const auto& p : near) send.push_back({p, body});
  for (const auto& former : std::exchange(uninformed_, {})) send_root(former, send);
  stats_.blocks_sent += near.size();
  stats_.bytes_sent += near.size() * body.size();
  changed(now);
}

// --- wants ---

void lace_sync::send_wants(const identity& to, const std::vector<block_id>& ids, std::vector<peer_message>& send) {
  for (std::size_t i = 0; i < ids.size(); i += config_.want_ids_max) {
    const auto n = std::min(config_.want_ids_max, ids.size() - i);
    send.push_back({to, message(kind::want, std::span{ids}.subspan(i, n))});
    stats_.wants_sent += n;
  }
}

void lace_sync::missing(const lace_missing& what, time_ms now, std::vector<peer_message>& send) {
  std::vector<block_id> ids;
  for (const auto& id : what.ids) {
    if (wants_.size() >= config_.wants_max) break;
    if (wants_.try_emplace(id, want{now, 1}).second) ids.push_back(id);
  }
  if (ids.empty()) return;
  send_wants(what.from, ids, send);
  changed(now);
}

void lace_sync::on_want(const identity& from, msgpack_reader& in, time_ms now, std::vector<peer_message>& send) {
  const auto& g = lace_.graph();
  std::vector<block_index> found;
  for (auto n = in.array(config_.want_ids_max); n > 0 && in.good(); --n)
    if (const auto b = g.find(internal::read_digest(in)); b != no_block) found.push_back(b);
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  if (in.good() && !found.empty()) send_blocks(from, std::move(found), now, send);
}

void lace_sync::retry_wants(time_ms now, std::vector<peer_message>& send) {
  std::vector<block_id> again;
  for (auto w = wants_.begin(); w != wants_.end();) {
    auto& [asked_ms, tries] = w->second;
    const bool is_due = now >= asked_ms + config_.want_again_ms;
    if (lace_.has(w->first) || (is_due && tries >= config_.want_tries_max)) {
      w = wants_.erase(w); // if nobody had it, a later comparison may find it again
      continue;
    }
    if (is_due) again.push_back(w->first), asked_ms = now, ++tries;
    ++w;
  }
  if (again.empty()) return;
  if (const auto near = near_peers(); !near.empty()) send_wants(near[random_.below(near.size())], again, send);
}

// --- the own tip ---

void lace_sync::on_tip_ask(const identity& from, std::vector<peer_message>& send) {
  send.push_back({from, message(kind::tip, lace_.newest_of(from))});
}

void lace_sync::on_tip(const identity& from, msgpack_reader& in, lace_effects& lace_out) {
  std::optional<shared_bytes> newest;
  if (!in.nil()) newest = shared_bytes::copy_of(in.blob(block_size_max));
  if (!in.good() || !std::ranges::binary_search(peers_, from)) return;
  lace_.peer_tip(from, newest, peers_.size(), lace_out);
  is_stale_ = true;
}

void lace_sync::ask_tips(std::vector<peer_message>& send) {
  if (lace_.is_confirmed() || peers_.empty()) return;
  const auto first = random_.below(peers_.size());
  const auto wanted = std::min<std::size_t>(peers_.size(), 8);
  auto asked = overlay_.neighbours; // they have links already
  asked.resize(std::min(asked.size(), wanted - 1));
  for (std::size_t i = 0; asked.size() < wanted && i < peers_.size(); ++i)
    if (const auto& peer = peers_[(first + i) % peers_.size()]; std::ranges::find(asked, peer) == asked.end())
      asked.push_back(peer);
  for (const auto& peer : asked) send.push_back({peer, message(kind::tip_ask)});
}

// --- archives ---

void lace_sync::set_archive(block_index covers, bytes voucher) {
  archive_covers_ = covers;
  archive_voucher_ = std::move(voucher);
}

/// Whether a peer that lacks these blocks needs the archive: it lacks many that the archive covers, or one without
/// payload, which is accepted only from an archive.
bool lace_sync::is_for_archive(const std::vector<block_index>& lacking) const {
  if (archive_covers_ == no_block) return false;
  const auto& g = lace_.graph();
  std::size_t covered = 0;
  for (const auto b : lacking) {
    if (!g.in_past(b, archive_covers_)) continue;
    if (g[b].bare || ++covered >= config_.archive_blocks) return true;
  }
  return false;
}

/// Ignores offers that were not expected, such as a second or a late one.
void lace_sync::on_archive(const identity& from, msgpack_reader& in, time_ms now) {
  const auto voucher = in.blob(block_payload_max);
  if (!in.good() || !accepts_archives(now)) return;
  archive_after_ms_ = UINT64_MAX;
  offer_ = archive_offer{from, to_bytes(voucher)};
}

// --- time ---

peer_message lace_sync::ask_for_own_block(const identity& node) {
  return {node, message(kind::tip_ask)};
}

bool lace_sync::shows_forgotten_block(const identity& from, byte_view body, std::vector<peer_message>& send) const {
  msgpack_reader in{body};
  in.array_exactly(3);
  const auto what = internal::read_number<kind>(in);
  if (in.unsigned_integer() != lace_sync_version) return false;
  if (what == kind::root) send.push_back(ask_for_own_block(from));
  if (what != kind::tip) return false;
  const auto b = decode_block(shared_bytes::copy_of(in.blob(block_size_max)));
  return b && b->header.domain == lace_.graph().domain() && b->header.creator == lace_.self() && !lace_.has(b->id) &&
         verify_signature(*b);
}

void lace_sync::changed(time_ms now) {
  is_stale_ = true;
  busy_until_ms_ = now + config_.idle_ms;
  next_compare_ms_ = std::min(next_compare_ms_, now + config_.busy_ms);
}

void lace_sync::compare(const identity& peer, time_ms now, std::vector<peer_message>& send) {
  send_root(peer, send);
  busy_until_ms_ = std::max(busy_until_ms_, now + config_.busy_ms);
}

void lace_sync::tick(time_ms now, std::vector<peer_message>& send) {
  retry_wants(now, send);
  forward(now, send);
  if (!lace_.is_confirmed() && now >= next_ask_ms_) {
    ask_tips(send);
    next_ask_ms_ = now + config_.busy_ms;
  }
  if (now < next_compare_ms_) return;
  if (const auto near = near_peers(); !near.empty() && !waits_for_archive())
    send_root(near[random_.below(near.size())], send);
  // In an overlay, each block comes from several neighbours, so it is rarely missed.
  const auto idle_ms = overlay_.neighbours.empty() ? config_.idle_ms : 6 * config_.idle_ms;
  const auto pause = now < busy_until_ms_ ? config_.busy_ms : idle_ms;
  next_compare_ms_ = now + pause / 2 + random_.below(pause); // jitter, so that members do not compare all at once
}

std::optional<time_ms> lace_sync::next_timer() const {
  auto at = next_compare_ms_;
  if (!lace_.is_confirmed() && !peers_.empty()) at = std::min(at, next_ask_ms_);
  if (!forwards_.empty() || !new_neighbours_.empty()) at = std::min(at, rounds_.next());
  for (const auto& [id, w] : wants_) at = std::min(at, w.asked_ms + config_.want_again_ms);
  return at;
}

} // namespace hanse
