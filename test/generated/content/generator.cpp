// Generates the lives of stored files on nodes that have no option set. The model lists each node that has confirmed a
// file. After each step, all of those nodes must still have it, unless it was removed or its lease is over by the true
// time. At the end, no node may have a file whose lease is over.
#include "generated/generator.hpp"

#include <hanse/actors/node_parts.hpp>
#include <hanse/hanse.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace generated_content {
namespace {

using hanse::time_ms;

constexpr int steps_per_seed = 12;
constexpr time_ms day_ms = 86'400'000, lease_max_days = 60;

struct file {
  hanse::eris_capability capability;
  hanse::bytes content;
  std::string owner;
  std::set<std::string> holders = {};
  time_ms until_ms = hanse::lease_forever;
};

class shelf {
public:
  explicit shelf(hanse::test::world& world) : w_(world), random_(world.random().next_u64()) {
    for (auto count = 2 + random_.below(3); count > 0; --count) {
      const auto name = nodes_.emplace_back("node" + std::to_string(nodes_.size()));
      ids_[w_.start(name).id()] = name;
    }
    const auto lab = done(w_[nodes_.front()].create_domain("lab"), "a node creates a domain");
    domain_ = lab.id();
    for (std::size_t i = 1; i < nodes_.size(); ++i) done(w_[nodes_[i]].join(lab.ticket()), "a node joins");
    members_ = nodes_;
    w_.run_for(5'000);
  }

  void run() {
    static constexpr std::array<std::pair<const char*, void (shelf::*)()>, 10> steps{{
        {"put", &shelf::put},
        {"put", &shelf::put},
        {"put", &shelf::put},
        {"removal", &shelf::remove},
        {"clean_restart", &shelf::restart_all},
        {"crash", &shelf::crash},
        {"absence", &shelf::be_absent},
        {"wrong_clock", &shelf::start_with_wrong_clock},
        {"expulsion", &shelf::expel},
        {"departure", &shelf::leave},
    }};
    put();
    auto plan = random_;
    for (int i = 0; i < steps_per_seed; ++i) {
      const auto& [name, perform] = steps.at(plan.below(steps.size()));
      random_ = hanse::seeded_random{plan.next_u64()}; // so that leaving out one step does not change the others
      if (w_.number_fault(name + (" in step " + std::to_string(i)))) (this->*perform)();
      check_holders();
    }
    check_expiry();
  }

private:
  template <class T>
  T done(hanse::expected<T> result, const std::string& promise) {
    if (!result) w_.note(to_string(result.error()));
    w_.expect(result.has_value(), promise);
    return *std::move(result);
  }

  hanse::node_parts at(const std::string& node) { return done(w_[node].parts(), "a node runs"); }
  std::string any_of(const std::vector<std::string>& group) { return group.at(random_.below(group.size())); }
  bool is_member(const std::string& node) const { return std::ranges::count(members_, node) != 0; }

  void stop(const std::string& node) {
    w_[node].stop();
    w_.crash(node);
  }

  void start(const std::string& node) {
    w_.restart(node);
    if (is_member(node)) done(w_[node].domain(to_string(domain_)), "a restarted node is in the domain");
  }

  // --- steps ---

  void put() {
    file f{{}, hanse::bytes(16 + random_.below(70'000)), any_of(members_)};
    random_.fill(f.content);
    hanse::put_request request{.domain = domain_, .replicas = {}};
    if (random_.below(2) == 0) request.replicas = static_cast<std::uint32_t>(random_.below(members_.size() + 1));
    if (random_.below(2) == 0) request.lease_ms = (1 + random_.below(lease_max_days)) * day_ms;
    if (request.lease_ms != 0) f.until_ms = w_.wall_ms() + request.lease_ms;
    w_.note(f.owner + " puts " + std::to_string(f.content.size()) + " bytes");
    const auto kept = at(f.owner).blocks->put(request, f.content);
    f.holders = {f.owner};
    if (kept) {
      f.capability = kept->content;
      for (const auto& replica : kept->replicas) f.holders.insert(ids_.at(replica.node));
      w_.expect(f.holders.size() > request.replicas.value_or(0), "a put that succeeds has its replicas");
    } else {
      const auto left = hanse::content_left_by(kept.error());
      w_.expect(left && request.replicas.value_or(0) > 0, "a put fails only for its replicas, and names its content");
      f.capability = *left;
    }
    files_.push_back(std::move(f));
  }

  /// A simulated node forgets the record of its puts when it restarts, so the removal needs force.
  void remove() {
    if (files_.empty()) return;
    const auto f = files_.begin() + static_cast<std::ptrdiff_t>(random_.below(files_.size()));
    done(at(f->owner).blocks->remove(domain_, f->capability, true), "a present or former member removes a file");
    w_.expect(!has(f->owner, *f), "a removed file is gone");
    files_.erase(f);
  }

  void restart_all() {
    for (const auto& node : nodes_) stop(node);
    for (const auto& node : nodes_) start(node);
    w_.run_for(15'000);
  }

  void crash() {
    const auto node = any_of(nodes_);
    w_.crash(node);
    start(node);
    w_.run_for(15'000);
  }

  void be_absent() {
    const auto node = any_of(nodes_);
    stop(node);
    w_.sleep((1 + random_.below(30)) * day_ms);
    start(node);
    w_.run_for(15'000);
  }

  void start_with_wrong_clock() {
    const auto node = any_of(nodes_);
    const bool is_alone = random_.below(2) == 0;
    w_.note(node + " starts with its clock two years ahead");
    stop(node);
    if (is_alone) w_.cut_off(node);
    w_.set_clock(node, std::int64_t{730 * day_ms});
    for (auto starts = 1 + random_.below(2); starts > 0; --starts) {
      w_.restart(node);
      w_.run_for(25'000);
      stop(node);
    }
    w_.set_clock(node, 0);
    w_.heal();
    start(node);
    w_.run_for(15'000);
  }

  /// Returns a member other than the founder, which is a former member from now on. Returns nothing if there is none.
  std::string take_guest() {
    if (members_.size() < 2) return {};
    auto guest = members_.at(1 + random_.below(members_.size() - 1));
    std::erase(members_, guest);
    return guest;
  }

  /// test/generated/domains checks when an expulsion or a departure succeeds. The files must stay in any case.
  void expel() {
    const auto guest = take_guest();
    if (guest.empty()) return;
    const auto expelled = at(nodes_.front()).domains->expel(domain_, w_[guest].id());
    w_.note(guest + (expelled ? " is expelled" : " stays: " + to_string(expelled.error())));
    w_.run_for(25'000);
  }

  void leave() {
    const auto guest = take_guest();
    if (guest.empty()) return;
    const auto left = at(guest).domains->leave(domain_);
    w_.note(guest + (left ? " leaves" : " stays: " + to_string(left.error())));
    w_.run_for(25'000);
  }

  // --- checks ---

  bool has(const std::string& node, const file& f) {
    const auto all = done(at(node).blocks->list({}, 4096), "a node lists its blocks");
    return std::ranges::any_of(all, [&f](const auto& block) { return block.info.name == f.capability.root.reference; });
  }

  void check_holders() {
    for (const auto& f : files_)
      for (const auto& node : f.holders) {
        if (w_.wall_ms() >= f.until_ms) continue;
        w_.expect(has(node, f), "a node keeps a file that it has confirmed");
        if (!is_member(node)) continue;
        const auto got = done(at(node).blocks->get(domain_, f.capability, f.content.size()), "a holder gets its file");
        w_.expect(got == f.content, "a file is intact");
      }
  }

  void check_expiry() {
    for (const auto& node : nodes_) stop(node);
    w_.sleep((lease_max_days + 2) * day_ms);
    for (const auto& node : nodes_) start(node);
    w_.run_for(30'000);
    check_holders();
    for (const auto& f : files_)
      for (const auto& node : nodes_)
        w_.expect(f.until_ms == hanse::lease_forever || !has(node, f), "a file is deleted after its lease");
  }

  hanse::test::world& w_;
  hanse::seeded_random random_;
  hanse::identity domain_;
  std::vector<std::string> nodes_, members_; ///< the founder is the first
  std::map<hanse::identity, std::string> ids_;
  std::vector<file> files_;
};

} // namespace
} // namespace generated_content

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  return {.run = [](hanse::test::world& w) { generated_content::shelf{w}.run(); }};
}
