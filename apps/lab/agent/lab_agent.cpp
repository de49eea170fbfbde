#include "hanse/lab/agent/lab_agent.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/lab/agent/message_faults.hpp"
#include "hanse/lab/agent/process_liar.hpp"
#include "hanse/lab/agent/process_replica.hpp"
#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/faults/replica_faults.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {
namespace {

constexpr time_ms flush_every_ms = 20; // longer: added and held frames go out later

/// This file has the time at which the schedule began, for later incarnations.
std::filesystem::path beginning_file(const node_config& config) {
  return node_directory(config) / "agent.began";
}

} // namespace

expected<std::unique_ptr<lab_agent>> lab_agent::make(const node_config& config, node_options& options) {
  HANSE_TRY(auto orders, read_orders(node_directory(config)));
  HANSE_TRY(auto file, open_file(testimony_file(node_directory(config)), O_WRONLY | O_CREAT | O_APPEND));
  auto agent = std::make_unique<lab_agent>(config, std::move(orders), std::move(file));
  HANSE_CHECK(agent->equip(options));
  return agent;
}

lab_agent::lab_agent(const node_config& of_node, agent_config given, unique_fd testimony)
    : config(of_node), orders(std::move(given)), disk(config), testimony_(std::move(testimony)) {
  seeded_random keys{orders.key_seed};
  for (std::uint32_t i = 0; i < orders.identities.size(); ++i) {
    const auto id = identity::parse(orders.identities[i]);
    node_ids_.push_back(id ? *id : identity{});
    if (id) owners_[*id] = i;
    if (orders.has_engine) owners_[engine_keys_.emplace_back(key_pair::generate(keys)).identity()] = i;
  }
  if (const auto began = read_text_file(beginning_file(config), 32))
    began_ms_ = std::strtoull(began->c_str(), nullptr, 10);
}

expected<unit> lab_agent::equip(node_options& options) {
  if (!orders.misbehaviour.empty() && !config.control.testing)
    return error{errc::bad_config, R"("byzantine", "faulty" and attacks need "testing": true at all nodes)"};
  end_node_ = options.on_fatal;
  auto tuning = std::make_shared<node_tuning>(*options.tuning);
  tuning->share_adverts = orders.gossip;
  if (!orders.strangers)
    tuning->also_knows = [all = std::set<identity>{node_ids_.begin(), node_ids_.end()}](const identity& node) {
      return all.contains(node);
    };
  // Causal order holds only among established nodes. As in a simulation, all are, unless they starve others.
  if (orders.has_engine) tuning->adjust_directory = [](directory_options& d) { d.established_trust = trust_default; };
  for (const auto& a : orders.misbehaviour) {
    const auto* liar = a.as<sim::liar_fault>();
    if (!liar && !parts_[part::replica]) parts_[part::replica] = make_process_replica(*this, *options.key);
    if (!liar) continue;
    if (liar->node == index() && !parts_[part::liar]) parts_[part::liar] = make_process_liar(*this, *options.key, a);
    if (liar->behaviour == sim::byzantine_behaviour::starve) options.trust[node_id_of(liar->node)] = trust_default - 1;
  }
  tuning->environment.observers.push_back(this);
  for (const auto& [kind, doer] : parts_) tuning->environment.observers.push_back(doer.get());
  if (orders.shapes_links) {
    HANSE_TRY(shaper_, link_shaper::make());
    tuning->environment.observers.push_back(shaper_.get());
  }
  options.tuning = std::move(tuning);
  options.on_start = [this, start_others = std::move(options.on_start)](node& n) -> expected<unit> {
    for (const auto& [kind, doer] : parts_) doer->starting(n);
    HANSE_CHECK(start_others(n));
    return orders.has_engine ? start_engine(n) : ok();
  };
  testify({sim::testimony::kind::started});
  return disk.apply();
}

expected<unit> lab_agent::start(node& n) {
  node_ = &n;
  for (const auto& [kind, doer] : parts_) HANSE_CHECK(doer->started(n));
  if (!parts_.empty()) flush_frames();
  const std::lock_guard lock{mutex};
  if (began_ms_) plan_actions(false);
  thread_ = std::thread{&lab_agent::work, this};
  return ok();
}

/// Lets go of all actors, because their system waits for that.
void lab_agent::stop() {
  {
    const std::lock_guard lock{mutex};
    is_stopped_ = true;
    agenda_ = {};
  }
  agenda_changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  for (const auto& [kind, doer] : parts_) doer->stopping();
  engine_ = nullptr;
}

expected<agent_request::reply> lab_agent::answer(const agent_request& r) {
  if (r.links) {
    if (!shaper_) return error{errc::bad_value, "links: this node has no orders to shape its links"};
    HANSE_CHECK(shaper_->set_paths(*r.links, r.version));
    return agent_request::reply{};
  }
  const std::lock_guard lock{mutex};
  if (is_stopped_) return errc::cancelled;
  if (!began_ms_ && !r.settle) {
    began_ms_ = now_ms() - r.elapsed_ms;
    HANSE_CHECK(replace_file(beginning_file(config), std::to_string(*began_ms_)));
    plan_actions(true);
  }
  if (r.settle) heal();
  if (r.settle && orders.has_engine && !lies(index())) probe();
  return agent_request::reply{.misbehaves = std::ranges::count(orders.misbehaviour, index(), &sim::action::node) > 0,
                              .restart = wants_restart_,
                              .open = lies(index()) ? 0 : open_.size()};
}

// --- the schedule ---

bool lab_agent::lies(std::uint32_t node) const {
  return std::ranges::any_of(orders.misbehaviour,
                             [node](const sim::action& a) { return a.is<sim::liar_fault>() && a.node() == node; });
}

/// A later incarnation leaves out the messages whose time is past, because an earlier one may have sent them.
void lab_agent::plan_actions(bool is_first_start) {
  const auto now = elapsed_ms();
  const auto until = [now](time_ms at) { return at - std::min(at, now); };
  for (const auto& [number, a] : orders.sends) {
    if (a.node() != index() || (!is_first_start && a.at <= now)) continue;
    open_.insert(number);
    after(until(a.at), [this, number = number, size = a.as<sim::send_work>()->size] { post(number, size); });
  }
  for (const auto& a : orders.misbehaviour) {
    const auto kind = a.is<sim::liar_fault>() ? part::liar : part::replica;
    if (!parts_.contains(kind)) continue;
    const auto past_ms = is_first_start || a.at > now ? std::nullopt : std::optional{now - a.at};
    after(until(a.at), [this, &a, kind, past_ms] { parts_[kind]->begin(a, past_ms); });
  }
  after(until(orders.heal_ms), [this] { heal(); });
}

void lab_agent::heal() {
  has_healed_ = true;
  for (const auto& [kind, doer] : parts_) doer->heal();
}

/// Sends one message to an honest neighbour. Without faults, it has to arrive.
void lab_agent::probe() {
  const auto honest = std::ranges::find_if_not(linked_, std::bind_front(&lab_agent::lies, this));
  if (probed_ != sim::any_node || honest == linked_.end()) return;
  probed_ = *honest;
  open_.insert(first_probe + index());
  post(first_probe + index(), 8);
}

void lab_agent::flush_frames() {
  send_due_frames(*running()->core());
  after_unlocked(flush_every_ms, [this] { flush_frames(); });
}

sim::message_info lab_agent::message(std::uint64_t number) const {
  if (number >= first_probe && number < reply_step) {
    const auto ttl_ms = std::clamp<time_ms>(orders.converge_ms, ttl_default_ms, ttl_max_ms);
    return {.to = probed_, .ttl_ms = static_cast<std::uint32_t>(ttl_ms), .reliable = true, .probe = true};
  }
  const auto planned = orders.sends.find(number % reply_step);
  if (planned == orders.sends.end()) return {};
  const auto& send = *planned->second.as<sim::send_work>();
  return {send.node, send.to, static_cast<std::uint32_t>(send.reply_permille), static_cast<std::uint32_t>(send.ttl_ms),
          send.is_reliable};
}

const identity& lab_agent::engine_id_of(std::uint32_t node) const {
  static const identity none;
  return orders.has_engine ? engine_keys_[node].identity() : none;
}

std::uint32_t lab_agent::owner(const identity& id) const {
  const auto found = owners_.find(id);
  return found == owners_.end() ? sim::any_node : found->second;
}

// --- the thread ---

time_ms lab_agent::now_ms() {
  return static_cast<time_ms>(std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds{1});
}

void lab_agent::after(time_ms delay, std::function<void()> action) {
  after_unlocked(delay, [this, action = std::move(action)] {
    const std::lock_guard lock{mutex};
    action();
  });
}

void lab_agent::after_unlocked(time_ms delay, std::function<void()> action) {
  const std::lock_guard lock{mutex};
  if (!is_stopped_) agenda_.at(now_ms() + delay, std::move(action));
  agenda_changed_.notify_all();
}

void lab_agent::work() {
  for (std::unique_lock lock{mutex}; !is_stopped_;) {
    if (const auto now = now_ms(); agenda_.next() > now) {
      agenda_changed_.wait_for(lock, std::chrono::milliseconds{std::min(agenda_.next() - now, sim::duration_max_ms)});
      continue;
    }
    const auto action = agenda_.take();
    lock.unlock();
    action();
    lock.lock();
  }
}

// --- testimony ---

void lab_agent::require(const expected<unit>& done) {
  if (!done) end_node_(done.error());
}

/// The line is in the file before the node acts on it, so a crash cannot lose a cause and keep its effect.
bool lab_agent::testify(const sim::testimony& t) {
  using enum sim::testimony::kind;
  const std::lock_guard lock{mutex};
  if (t.what == ended && is_stopped_) return true; // the end of the node gives up its calls, as a crash does
  require(write_all(testimony_.get(), as_byte_view(line_of(t)), "the testimony"));
  if (t.what == sent && t.flag)
    open_.insert(t.number);
  else if (t.what == sent || t.what == ended)
    open_.erase(t.number);
  return true;
}

void lab_agent::performs(const router& machine, const router_effects& out) {
  check_sizes(machine);
  for (const auto& [peer, is_up] : out.peers) {
    const std::lock_guard lock{mutex};
    linked_.erase(owner(peer));
    if (is_up && owner(peer) != sim::any_node) linked_.insert(owner(peer));
  }
}

void lab_agent::performs(const domain_node&, const domain_effects& out) {
  for (const auto& effect : out) report_forks(effect);
}

void lab_agent::performs(const topics&, const topics_effects& out) {
  for (const auto& effect : out) report_forks(effect);
}

} // namespace hanse::app
