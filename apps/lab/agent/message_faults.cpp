#include "hanse/lab/agent/message_faults.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/transport/link_shell.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/node/commands/names.hpp"

namespace hanse::app {
namespace {

constexpr std::size_t late_bytes_max = 64 << 20; // beyond this, no further payloads are repeated or delayed

/// The rules of this process, and the payloads that they hold back. Thread-safe.
class fault_table {
public:
  using late_frame = std::pair<frame_kind, bytes>;

  /// Returns how many payloads the rule with this number has hit. `fault.to` is the text of an identity, or empty.
  std::uint64_t set(std::uint64_t number, test::wire_fault fault) {
    std::lock_guard lock{mutex_};
    is_used = true;
    rules_[number].fault = std::move(fault);
    return rules_[number].hits;
  }

  /// Ignores a version that is older than the last one.
  void cut(std::uint64_t version, sim::shared_paths paths, time_ms now) {
    std::lock_guard lock{mutex_};
    if (version < cut_version_) return;
    is_used = true;
    cut_version_ = version;
    cut_.set({std::move(paths)}, now);
  }

  /// Returns whether a payload goes out now. Keeps the copies that go out later.
  bool passes(const identity& peer, byte_view payload) {
    const auto to = to_string(peer);
    const auto now = wall_clock_ms();
    std::lock_guard lock{mutex_};
    if (cut_.loses({}, to, payload)) return false;
    const auto held = held_until_.find(peer);
    std::vector<time_ms> delays{
        held == held_until_.end() || late_bytes_ >= late_bytes_max ? 0 : std::max(held->second, now) - now};
    for (auto& [number, rule] : rules_) {
      const auto& f = rule.fault;
      if (now >= f.until_ms || (!f.to.empty() && f.to != to)) continue;
      if (f.what != sim::fault_kind::loss && late_bytes_ >= late_bytes_max) continue;
      if (test::strike(f, payload, now, random_, delays)) ++rule.hits;
    }
    const auto goes_now = !delays.empty() && delays.front() == 0;
    for (const auto delay : std::span{delays}.subspan(goes_now ? 1 : 0)) {
      late_[peer].emplace(now + delay, late_frame{frame_kind::data, to_bytes(payload)});
      late_bytes_ += payload.size();
    }
    return goes_now;
  }

  void add(const identity& peer, late_frame frame) {
    std::lock_guard lock{mutex_};
    if (late_bytes_ >= late_bytes_max) return;
    late_bytes_ += frame.second.size();
    late_[peer].emplace(0, std::move(frame));
  }

  void hold(const identity& peer, time_ms until) {
    std::lock_guard lock{mutex_};
    is_used = true;
    held_until_[peer] = std::max(held_until_[peer], until);
  }

  /// Removes the payloads for a peer whose time has come, and returns them.
  std::vector<late_frame> take_due(const identity& peer) {
    std::vector<late_frame> due;
    std::lock_guard lock{mutex_};
    const auto found = late_.find(peer);
    if (found == late_.end()) return due;
    auto& waiting = found->second;
    while (!waiting.empty() && waiting.begin()->first <= wall_clock_ms()) {
      due.push_back(std::move(waiting.extract(waiting.begin()).mapped()));
      late_bytes_ -= due.back().second.size();
    }
    if (waiting.empty()) late_.erase(found);
    return due;
  }

  /// Returns when the next payload for each peer is due.
  std::map<identity, time_ms> next_due() {
    std::map<identity, time_ms> next;
    std::lock_guard lock{mutex_};
    for (const auto& [peer, waiting] : late_) next[peer] = waiting.begin()->first;
    return next;
  }

  std::atomic<bool> is_used = false;
  std::function<bool(frame_kind, bytes&)> rewrite; ///< fixed once the node starts

private:
  struct counted_rule {
    test::wire_fault fault;
    std::uint64_t hits = 0;
  };
  std::mutex mutex_;
  std::map<std::uint64_t, counted_rule> rules_;
  test::cut_paths cut_; ///< from "" to the texts of identities
  std::uint64_t cut_version_ = 0;
  std::map<identity, time_ms> held_until_;
  std::map<identity, std::multimap<time_ms, late_frame>> late_; ///< no peer's list is empty
  std::size_t late_bytes_ = 0;
  system_random random_;
};

fault_table& faults() {
  static fault_table table;
  return table;
}

/// Drops frames and inserts delayed ones before they are encrypted. Until the first rule arrives, it copies nothing and
/// only tracks where each frame ends.
class disturbed_session final : public secure_session {
public:
  explicit disturbed_session(std::unique_ptr<secure_session> inner) : inner_(std::move(inner)) {}

  expected<unit> send(byte_view plaintext, bytes& output) override {
    if (!frames_ && header_left_ == frame_header_size && payload_left_ == 0 && faults().is_used)
      frames_.emplace(frame_size_max);
    if (!frames_) {
      pass_over(plaintext);
      return inner_->send(plaintext, output);
    }
    std::ranges::copy(plaintext, frames_->prepare(plaintext.size()).begin());
    frames_->commit(plaintext.size());
    bytes kept;
    for (auto next = frames_->next(); next && *next; next = frames_->next()) {
      const auto [kind, original] = **next;
      auto payload = to_bytes(original);
      if (kind == frame_kind::data || kind == frame_kind::adverts) { // so never before the hello, or after the bye
        for (const auto& [late_kind, late] : faults().take_due(peer())) append_frame(kept, late_kind, late);
        if (faults().rewrite && !faults().rewrite(kind, payload)) continue;
      }
      if (kind != frame_kind::data || faults().passes(peer(), payload)) append_frame(kept, kind, payload);
    }
    return kept.empty() ? ok() : inner_->send(kept, output);
  }

  expected<unit> start(bytes& output) override { return inner_->start(output); }
  expected<std::size_t> receive(byte_view& input, std::span<std::byte> plaintext, bytes& output) override {
    return inner_->receive(input, plaintext, output);
  }
  void shutdown(bytes& output) override { inner_->shutdown(output); }
  session_state state() const noexcept override { return inner_->state(); }
  const identity& peer() const noexcept override { return inner_->peer(); }
  bool partial() const noexcept override { return inner_->partial(); }
  expected<unit> export_secret(std::string_view label, byte_view context, std::span<std::byte> out) const override {
    return inner_->export_secret(label, context, out);
  }
  std::string_view cipher() const noexcept override { return inner_->cipher(); }

private:
  /// A header has the length of the payload in four bytes, and then the kind.
  void pass_over(byte_view data) {
    while (!data.empty()) {
      const auto skipped = std::min(payload_left_, data.size());
      payload_left_ -= skipped;
      for (data = data.subspan(skipped); !data.empty() && payload_left_ == 0; data = data.subspan(1)) {
        if (--header_left_ > 0) {
          length_ = length_ << 8 | std::to_integer<std::size_t>(data.front());
          continue;
        }
        payload_left_ = std::exchange(length_, 0);
        header_left_ = frame_header_size;
      }
    }
  }

  const std::unique_ptr<secure_session> inner_;
  std::size_t header_left_ = frame_header_size, length_ = 0, payload_left_ = 0;
  std::optional<frame_reader> frames_;
};

/// A session can only send when its link does, so this makes the link send the node's advert. Payloads without a link
/// are lost.
void send_due(const node_core& core, const identity& peer) {
  if (const auto link = internal::ask<caf::strong_actor_ptr>(core, core.router, get_link_atom_v, peer))
    compat::anon_send(caf::actor_cast<link_actor>(*link), adverts_atom_v, std::vector<bytes>{core.advert.wire});
  else
    faults().take_due(peer);
}

} // namespace

expected<unit> allow_message_faults(node_tuning& tuning, const key_pair& key) {
  HANSE_TRY(auto tls, tls_sessions(key));
  tuning.sessions = [tls = std::move(tls)](link_role role, const link_config& link) -> std::unique_ptr<secure_session> {
    return std::make_unique<disturbed_session>(tls(role, link));
  };
  return ok();
}

expected<inject_request::reply> disturb_messages(const node_parts& n, const inject_request& r) {
  static_assert(message_fault_rule::time_max_ms == sim::duration_max_ms);
  const auto& kinds = sim::words<sim::fault_kind>;
  const auto kind = std::ranges::find(kinds, r.rule.action);
  test::wire_fault fault{.what = static_cast<sim::fault_kind>(kind - kinds.begin()),
                         .to = r.target,
                         .permille = r.rule.permille,
                         .until_ms = wall_clock_ms() + r.rule.length_ms,
                         .late_ms = r.rule.late_ms,
                         .protocol = r.rule.protocol,
                         .handler = r.rule.handler,
                         .is_held = r.rule.held};
  if (!fault.to.empty()) {
    HANSE_TRY(const auto node, resolve(n, fault.to));
    fault.to = to_string(node);
  }
  const auto hits = faults().set(r.rule.number, std::move(fault));
  return inject_request::reply{.hits = hits, .waiting = send_due_frames(*n.node->core())};
}

void rewrite_frames(std::function<bool(frame_kind, bytes&)> rewrite) {
  faults().rewrite = std::move(rewrite);
  faults().is_used = true;
}

void add_frame(const identity& peer, frame_kind kind, const bytes& payload) {
  faults().add(peer, {kind, payload});
}

void hold_messages(const identity& peer, time_ms length) {
  faults().hold(peer, wall_clock_ms() + length);
}

bool send_due_frames(const node_core& core) {
  const auto waiting = faults().next_due();
  for (const auto& [peer, due] : waiting)
    if (due <= wall_clock_ms()) send_due(core, peer);
  return !waiting.empty();
}

expected<inject_request::reply> cut_off_nodes(const node_parts& n, const inject_request& r) {
  sim::named_sides sides{.groups = {{""}, {}}, .one_way = true};
  for (const auto& target : r.targets) {
    HANSE_TRY(const auto node, resolve(n, target));
    sides.groups.back().push_back(to_string(node));
  }
  faults().cut(r.version, std::make_shared<const sim::blocked_paths>(sides), n.node->services().now_ms());
  return inject_request::reply{};
}

} // namespace hanse::app
