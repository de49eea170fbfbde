// A domain's checkpoints: what the owner signs, which payloads are dropped, and how archives are made here and taken
// from others. See docs/reference/blocklace.md, "Checkpoints and archives". The host stores and fetches archives.
#include "hanse/domains/membership/domain_lattice.hpp"

#include "hanse/domains/values/internal/shared_values.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// Members do not compact the history on their own, because compaction makes operations final. A member that is being
// expelled could otherwise keep the expulsion from cancelling its operations.
//
// The owner's signature names the checkpoint's past. Otherwise a member could repeat the signature on top of other
// blocks, to save what an expulsion has cancelled, or to get a new share.
//
// An archive is content of the domain. It consists of the text `hanse-archive-v1` and the blocks as `bin`, in the order
// of acceptance, without the payloads that its checkpoint makes superfluous. A member keeps all headers, so the graph,
// the ranks and the state after a restart stay the same. It also keeps operations on members, because the validity of
// later blocks depends on them.
//
// A block without payload is never sent and is refused when it arrives, since a peer could otherwise drop the payload
// of a Revoke. Only an archive may contain such blocks, because the owner signed which payloads are missing there.

namespace hanse {

namespace {

constexpr std::string_view archive_context = "hanse-archive-v1";
constexpr std::size_t replaced_archives_max = 16;
constexpr std::size_t keep_pause_doublings_max = 10; // from five seconds to more than an hour
constexpr time_ms keep_pause_ms = 5'000;

eris_capability archive_of(const lace_graph& g, block_index checkpoint) {
  return *decode_eris_capability(decode_map_op(g.payload(checkpoint))->archive);
}

} // namespace

digest checkpoint_statement(const identity& domain, const checkpoint_request& r) {
  return checkpoint_statement(domain, r.version, r.past, r.archive);
}

bytes encode(const checkpoint_request& r) {
  return internal::encode_array(r.version, r.past, r.archive);
}

expected<checkpoint_request> decode_checkpoint_request(byte_view wire) {
  msgpack_reader in{wire};
  checkpoint_request r;
  internal::read_array(in, r.version, r.past, internal::field(r.archive, eris_capability_size));
  HANSE_CHECK(in.finish());
  if (!r.archive.empty()) HANSE_CHECK(decode_eris_capability(r.archive));
  return r;
}

// --- made here ---

expected<checkpoint_proposal> domain_lattice::propose_checkpoint() const {
  checkpoint_proposal p{{std::max(map_.checkpoint_version() + 1, offered_version_), lace_.name(), {}}, {}};
  const auto& g = lace_.graph();
  auto dropped = map_.strippable(g, no_block);
  std::ranges::sort(dropped);
  msgpack_writer out;
  out.text(archive_context);
  for (const auto b : lace_.accepted()) {
    if (std::ranges::binary_search(dropped, b))
      out.blob(strip_payload(*decode_block(g[b].wire)));
    else
      out.blob(g[b].wire.view());
    if (out.size() > archive_bytes_max) return p;
  }
  p.archive = std::move(out).take();
  return p;
}

expected<unit> domain_lattice::checkpoint(const checkpoint_request& request, const message_signature& signature,
                                          time_ms now, membership_effects& out) {
  if (request.past != lace_.name()) return error{errc::stale, "blocks came since it was signed"};
  map_op op;
  op.kind = map_op_kind::checkpoint;
  op.at_ms = now;
  op.version = request.version;
  op.past = request.past;
  op.archive = request.archive;
  op.signature = encode(signature);
  HANSE_CHECK(write(op, now, out));
  if (!op.archive.empty()) use_archive(lace_.own_tip(), out); // its maker has stored it
  return ok();
}

void domain_lattice::strip(const std::vector<block_index>& blocks, membership_effects& out) {
  lace_effects effects;
  lace_.strip(blocks, effects);
  for (auto& e : effects)
    if (auto* p = std::get_if<lace_persist>(&e)) out.emplace_back(std::move(*p));
}

/// Runs after every change, which may have added a newer checkpoint or, rarely, cancelled one.
void domain_lattice::follow_checkpoint() {
  const auto& g = lace_.graph();
  if (const auto newest = map_.checkpoint(); std::exchange(newest_, newest) != newest)
    covered_ =
        newest == no_block ? 0 : static_cast<std::size_t>(std::ranges::count_if(lace_.accepted(), [&](block_index b) {
          return b != newest && g.in_past(b, newest);
        }));
  const auto archived = map_.archived_checkpoint();
  if (std::exchange(archived_, archived) == archived) return;
  // Members delete an archive once they have a newer one, so waiting for the earlier archive may be in vain. A newcomer
  // may be waiting for one, because the newest archive contains the earlier checkpoints but not its own.
  if (arrival_ && arrival_->kept_for != no_block) arrival_.reset();
  keeps_at_ = keep_tries_ = 0;
  if (kept_ == no_block) sync_.set_archive(archived, archived == no_block ? bytes{} : to_bytes(g.payload(archived)));
}

/// Drops the payloads that an archive makes superfluous, and points others to that archive.
void domain_lattice::use_archive(block_index checkpoint, membership_effects& out) {
  sync_.set_archive(checkpoint, to_bytes(lace_.graph().payload(checkpoint)));
  strip(map_.strippable(lace_.graph(), checkpoint), out);
}

digest domain_lattice::archive_root() const {
  return archived_ == no_block ? digest{} : archive_of(lace_.graph(), archived_).root.reference;
}

/// Every member keeps an archive before it drops a payload, so that any one of them can serve a newcomer. If the newest
/// archive cannot be had, it tries the earlier ones in turn.
void domain_lattice::keep_archive(time_ms now, membership_effects& out) {
  if (!wants_archive() || now < keeps_at_) return;
  const auto all = map_.archived_checkpoints();
  const auto newer = static_cast<std::size_t>(std::ranges::find(all, kept_) - all.begin());
  const auto at = keep_tries_ % newer;
  archive_wanted wanted{archive_of(lace_.graph(), all[at]), true};
  for (auto i = at + 1; i < std::min(all.size(), at + 1 + replaced_archives_max); ++i)
    if (const auto earlier = archive_of(lace_.graph(), all[i]); earlier != wanted.content)
      wanted.replaces.push_back(earlier);
  arrival_ = arrival{.until = now + config_.archive_ms, .bytes = {}, .kept_for = all[at]};
  out.emplace_back(std::move(wanted));
}

bool domain_lattice::wants_archive() const {
  return takes_archives_ && !arrival_ && archived_ != no_block && kept_ != archived_;
}

// --- from others ---

/// Fetches an archive only if the domain's owner signed its checkpoint, so that no other member can make this node
/// work.
void domain_lattice::consider(const archive_offer& offer, time_ms now, membership_effects& out) {
  arrival_ = arrival{offer.from, now + config_.archive_ms, std::nullopt, 0, lace_.accepted().size()};
  arrival_->voucher = offer.voucher;
  const auto op = decode_map_op(offer.voucher);
  if (!op || op->archive.empty() || !(map_.is_by_owner(*op) || map_.is_by_owner_0_1(*op)))
    return end_archive(false, now, out);
  offered_version_ = std::max(offered_version_, op->version);
  out.emplace_back(archive_wanted{*decode_eris_capability(op->archive)});
}

void domain_lattice::archive_came(std::optional<shared_bytes> data, time_ms now, membership_effects& out) {
  if (!arrival_ || arrival_->bytes) return; // given up meanwhile
  if (!data || data->size() > archive_bytes_max) return end_archive(false, now, out);
  if (arrival_->kept_for != no_block) {
    drop_superseded(data->view(), now, out);
    return end_archive(true, now, out);
  }
  msgpack_writer head;
  head.text(archive_context);
  if (data->size() < head.size() || !equal(data->view().first(head.size()), head.view()))
    return end_archive(false, now, out);
  arrival_->bytes = std::move(data);
  arrival_->at = head.size();
}

/// Accepts the next blocks of the archive. They are verified like any others. Only their missing payloads are taken on
/// trust, because the owner signed that.
void domain_lattice::archive_step(time_ms now, membership_effects& out) {
  if (!arrival_) return;
  auto& a = *arrival_;
  if (!a.bytes) {
    if (now >= a.until) end_archive(false, now, out);
    return;
  }
  const auto all = a.bytes->view();
  msgpack_reader in{all.subspan(a.at), archive_bytes_max};
  std::vector<shared_bytes> blocks;
  for (const auto end = std::min(all.size(), a.at + config_.archive_step_bytes); a.at < end;) {
    const auto wire = in.blob(block_size_max);
    if (!in.good()) return end_archive(false, now, out);
    a.at = static_cast<std::size_t>(wire.data() + wire.size() - all.data());
    blocks.push_back(shared_bytes::copy_of(wire));
  }
  const auto known = lace_.accepted().size();
  lace_.accept(a.from, blocks, lace_effects_, true);
  const auto is_checkpoint = [&](block_index b) { return equal(lace_.graph().payload(b), a.voucher); };
  if (const auto fresh = std::span{lace_.accepted()}.subspan(known); !fresh.empty())
    sync_.note_arrival(std::ranges::none_of(fresh, is_checkpoint), now); // the checkpoint comes after its archive
  const bool refused =
      std::ranges::any_of(lace_effects_, [](const auto& e) { return std::holds_alternative<lace_refused>(e); });
  perform(now, out);
  if (refused) return end_archive(false, now, out);
  if (a.at < all.size()) return;
  drop_superseded(all, now, out);
  end_archive(lace_.accepted().size() > a.before, now, out);
}

/// Drops the values whose payloads an archive lacks. The archive also lacks the payloads of the Removes that erased
/// them, so a node that has missed such a Remove learns of it only in this way.
void domain_lattice::drop_superseded(byte_view archive, time_ms now, membership_effects& out) {
  const auto& g = lace_.graph();
  const bool is_newest = arrival_->kept_for != no_block && arrival_->kept_for == archived_;
  if (is_newest) stale_puts_.clear();
  std::vector<block_index> bare;
  msgpack_reader in{archive, archive_bytes_max};
  if (in.text(archive_context.size()) != archive_context) return;
  while (in.good() && in.peek()) {
    const auto archived = decode_block(shared_bytes::copy_of(in.blob(block_size_max)));
    const auto b = archived ? g.find(archived->id) : no_block;
    if (b == no_block || archived->bare == g[b].bare) continue;
    if (archived->bare) {
      bare.push_back(b);
    } else if (const auto op = decode_map_op(archived->payload); op && op->kind == map_op_kind::put && is_newest) {
      stale_puts_.emplace_back(b, std::get<std::string>(op->key));
    }
  }
  map_effects changes;
  strip(map_.supersede(g, bare, changes), out);
  if (changes.empty()) return;
  membership_effects effects;
  note(std::move(changes), effects);
  follow_values(effects, false, now);
  std::ranges::move(effects, std::back_inserter(out));
}

/// A checkpoint that release 0.6 has written may keep a value whose erasure its writer missed. Every member that takes
/// that archive gets the value back. Writing the key again removes it everywhere.
void domain_lattice::erase_again(time_ms now, membership_effects& out) {
  if (stale_puts_.empty() || !lace_.may_write() || lacks_history(now)) return;
  if (!map_.may(lace_.self(), domain_action::record)) return;
  for (const auto& [put, key] : std::exchange(stale_puts_, {})) {
    if (map_.is_superseded(key, put)) continue;
    const auto value = map_.value_of(key);
    if (!write(value ? put_op(key, *value, now) : remove_op(key, now), now, out)) stale_puts_.emplace_back(put, key);
  }
}

void domain_lattice::end_archive(bool taken, time_ms now, membership_effects& out) {
  const auto from = arrival_->from;
  const auto kept_for = arrival_->kept_for;
  arrival_.reset();
  if (kept_for != no_block) {
    if (taken) use_archive(kept_ = kept_for, out);
    keeps_at_ = taken ? now : now + (keep_pause_ms << std::min(keep_tries_, keep_pause_doublings_max));
    ++keep_tries_;
    return;
  }
  ++(taken ? archives_taken_ : archives_failed_);
  misses_archive_ = !taken;
  sync_.archive_done(now);
  peer_up(from, now, out); // for the remaining blocks, or for all if the archive failed
}

std::optional<time_ms> domain_lattice::next_timer() const {
  auto at = std::min(sync_.next_timer().value_or(UINT64_MAX), values_->next_timer().value_or(UINT64_MAX));
  if (arrival_) at = std::min(at, arrival_->bytes ? 0 : arrival_->until);
  if (wants_archive()) at = std::min(at, keeps_at_);
  return at;
}

} // namespace hanse
