#include "hanse/program/runtime/runtime_loss.hpp"

#include "hanse/actors/transport/link_shell.hpp"
#include "hanse/crypto/blake3.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/program/base/wall_clock.hpp"
#include "hanse/program/runtime/names.hpp"

namespace hanse::app {
namespace {

constexpr std::uint64_t loss_rules_max = 65'536;

/// The rules of this process. Thread-safe.
class loss_table {
public:
  /// Returns how many payloads the rule with this number has lost. `fault.to` is the text of an identity, or empty.
  std::uint64_t set(std::uint64_t number, test::message_fault fault) {
    std::lock_guard lock{mutex_};
    is_used = true;
    rules_[number].fault = std::move(fault);
    return rules_[number].lost;
  }

  /// Ignores a version that is older than the last one.
  void cut(std::uint64_t version, const test::host_paths& paths, time_ms now) {
    std::lock_guard lock{mutex_};
    if (version < cut_version_) return;
    is_used = true;
    cut_version_ = version;
    cut_.set(paths, now);
  }

  bool loses(const identity& peer, byte_view payload) {
    const auto to = to_string(peer);
    std::lock_guard lock{mutex_};
    if (cut_.loses({}, to, payload)) return true;
    for (auto& [number, rule] : rules_) {
      const auto& f = rule.fault;
      if (wall_clock_ms() >= f.until_ms || (!f.to.empty() && f.to != to)) continue;
      if (random_.below(1000) >= f.permille || !test::is_aimed_at(f, payload)) continue;
      ++rule.lost;
      return true;
    }
    return false;
  }

  std::atomic<bool> is_used = false;

private:
  struct counted_rule {
    test::message_fault fault;
    std::uint64_t lost = 0;
  };
  std::mutex mutex_;
  std::map<std::uint64_t, counted_rule> rules_;
  test::cut_paths cut_; ///< from "" to the texts of identities
  std::uint64_t cut_version_ = 0;
  system_random random_;
};

loss_table& losses() {
  static loss_table table;
  return table;
}

/// Leaves frames out before they are encrypted. Until there is a rule, it copies nothing, and only follows the lengths
/// of the frames.
class lossy_session final : public secure_session {
public:
  explicit lossy_session(std::unique_ptr<secure_session> inner) : inner_(std::move(inner)) {}

  expected<unit> send(byte_view plaintext, bytes& output) override {
    if (!frames_ && header_left_ == frame_header_size && payload_left_ == 0 && losses().is_used)
      frames_.emplace(frame_size_max);
    if (!frames_) {
      pass_over(plaintext);
      return inner_->send(plaintext, output);
    }
    std::ranges::copy(plaintext, frames_->prepare(plaintext.size()).begin());
    frames_->commit(plaintext.size());
    bytes kept;
    for (auto next = frames_->next(); next && *next; next = frames_->next()) {
      const auto [kind, payload] = **next;
      if (kind == frame_kind::data && losses().loses(peer(), payload)) continue;
      append(kept, frame_header(kind, payload.size()));
      append(kept, payload);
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

} // namespace

expected<unit> allow_loss(node_tuning& tuning, const key_pair& key) {
  HANSE_TRY(auto tls, tls_sessions(key));
  tuning.sessions = [tls = std::move(tls)](link_role role, const link_config& link) -> std::unique_ptr<secure_session> {
    return std::make_unique<lossy_session>(tls(role, link));
  };
  if (has_blake3()) tuning.link.ours.protocols.push_back(blake3_protocol); // as a node does with sessions of its own
  return ok();
}

control_result lose_messages(const node_parts& n, control_request& r) {
  const auto rule = r.in.number("rule", 0, loss_rules_max - 1, 0);
  test::message_fault fault{.to = r.in.text("target"),
                            .permille = r.in.number("permille", 0, 1000, 1000),
                            .until_ms = wall_clock_ms() + r.in.number("length_ms", 0, sim::duration_max_ms, 1000),
                            .protocol = r.in.text("protocol"),
                            .handler = r.in.text("handler")};
  HANSE_CHECK(r.check());
  if (!fault.to.empty()) {
    HANSE_TRY(const auto node, resolve(n, fault.to));
    fault.to = to_string(node);
  }
  return nlohmann::json{{"lost", losses().set(rule, std::move(fault))}};
}

control_result cut_off_nodes(const node_parts& n, control_request& r) {
  const auto version = r.in.number("version", 0, wire_number_max, 0);
  const auto targets = r.in.texts("targets");
  HANSE_CHECK(r.check());
  test::host_paths paths;
  for (const auto& target : targets) {
    HANSE_TRY(const auto node, resolve(n, target));
    paths.emplace("", to_string(node));
  }
  losses().cut(version, paths, n.node->services().now_ms());
  return nlohmann::json::object();
}

} // namespace hanse::app
