// What a node gives each of its engines: peers, clock, randomness, and a way to report events.
#include "hanse/actors/base/internal/shortened.hpp"
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/caf_private/internal/node_metrics.hpp"
#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/internal/engine_profile.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/protocols/wire/codec.hpp"

namespace hanse {
namespace {

/// Returns `text` as the value of a label in Prometheus's text format, which CAF's exporter copies unchanged.
/// Prometheus drops a whole scrape for one stray quotation mark or byte.
std::string label_value(std::string_view text) {
  const bool is_text = is_utf8(text);
  std::string value;
  for (const char c : text) {
    if (c == '"' || c == '\\' || c == '\n') value += '\\';
    const bool is_stray = c == '\0' || (!is_text && static_cast<unsigned char>(c) >= 0x80);
    value += c == '\n' ? 'n' : is_stray ? '?' : c;
  }
  return value;
}

void report_event(const node_core& core, const identity& engine, const std::string& engine_name,
                  const std::string& event, const std::vector<event_field>& fields) {
  auto& services = *core.services;
  log_fields line;
  line.reserve(2 + fields.size());
  line.emplace_back("engine", engine_name);
  line.emplace_back("name", event);
  for (const auto& field : fields) line.emplace_back(field.name, field.value);
  services.log_always(log_level::info, "engine_event", line);
  for (auto* observer : services.observers())
    observer->engine_event(engine, engine_name, event, {line.begin() + 2, line.end()});
  if (!services.is_monitored()) return;

  services.counters.metrics()
      .counter("engine-events", "Events that engines reported.",
               {{"engine", label_value(engine_name)}, {"name", label_value(event)}})
      .inc();

  std::string detail;
  for (const auto& field : fields)
    detail += (detail.empty() ? "" : " ") + field.name + '=' + internal::shortened(field.value);
  envelope step; // the events of an engine are one trace
  step.source = step.destination = engine;
  std::ranges::copy(byte_view{engine.wire()}.last(step.trace.bytes.size()), step.trace.bytes.begin());
  services.trace(step, event, std::move(detail));
}

} // namespace

internal::peer_list::peer_list(std::map<std::string, identity> peers) : by_name(std::move(peers)) {
  names.reserve(by_name.size());
  identities.reserve(by_name.size());
  for (const auto& [name, id] : by_name) {
    names.push_back(name);
    identities.push_back(id);
  }
}

/// Returns the last engine's list if it has the same peers. Otherwise, a simulation would need memory in the square of
/// its nodes.
static std::shared_ptr<const internal::peer_list> list_of_peers(const std::map<std::string, identity>& peers) {
  static std::mutex mutex;
  static std::weak_ptr<const internal::peer_list> last;
  if (peers.empty()) return std::make_shared<internal::peer_list>(peers);
  const std::lock_guard guard{mutex};
  auto list = last.lock();
  if (!list || list->by_name != peers) last = list = std::make_shared<internal::peer_list>(peers);
  return list;
}

engine_context::engine_context(std::shared_ptr<node_core> core, const engine_options& options)
    : engine_context(std::move(core), options.key->identity()) {
  auto rules = core_->catalog->complete_rules(self_, {options.callers, options.handler_callers});
  auto peers = options.shared_peers ? options.shared_peers : list_of_peers(options.peers);
  profile_ = std::make_shared<profile>(
      profile{options.name, std::move(peers), *options.key, std::move(rules), options.serves, options.interface});
}

/// A crash right after a commit would lose an unreliable message, although the turn's writes have taken effect.
caf::strong_actor_ptr engine_context::handle_to(const engine_interface& interface, const identity& destination,
                                                const remote_options& options) const {
  if (!is_durable_ || options.reliable.is_set())
    return internal::remote_handle(*core_, interface, self_, destination, options);
  auto reliably = options;
  reliably.reliable = true;
  return internal::remote_handle(*core_, interface, self_, destination, reliably);
}

void engine_context::pass_rules_on(engine_options& child, const engine_interface& interface) const {
  if (!profile_) return;
  child.parent_name = profile_->name;
  if (!child.callers) child.callers = profile_->rules.callers;
  if (!child.callers && child.serves.empty() && !profile_->serves.empty())
    child.callers = default_rule(core_->default_callers, profile_->serves);
  for (const auto& rule : profile_->rules.handler_callers)
    if (std::ranges::count(interface.handlers, rule.first, internal::rule_name_of) > 0)
      child.handler_callers.insert(rule);
}

expected<unit> engine_context::grant(const identity& party, std::vector<std::string> handlers) const {
  const auto own = internal::engine_info_of(core_->local(self_)).handlers; // none while the engine is constructed
  for (const auto& name : handlers)
    if (!own.empty() && std::ranges::count(own, name, internal::rule_name_of) == 0)
      return error{errc::bad_value, "the grant names \"" + name + "\", but the engine has no such handler"};
  return internal::grant(*core_, self_, party, std::move(handlers), is_durable_);
}

expected<key_pair> engine_context::key() const {
  if (profile_) return profile_->key;
  return error{errc::permission_denied, "this context was made without the engine's key; make it from engine_options"};
}

const identity& engine_context::node() const noexcept {
  return core_->services->self;
}

const std::string& engine_context::node_name() const noexcept {
  return core_->advert.value.name;
}

const std::map<std::string, identity>& engine_context::peers() const noexcept {
  static const std::map<std::string, identity> none;
  return profile_ ? profile_->peers->by_name : none;
}

const std::vector<std::string>& engine_context::peer_names() const noexcept {
  static const std::vector<std::string> none;
  return profile_ ? profile_->peers->names : none;
}

expected<identity> engine_context::peer_called(const std::string& name) const {
  // An engine that draws one of `peer_names` needs no search, which is slow among a million peers.
  const auto& names = peer_names();
  if (std::less_equal{}(names.data(), &name) && std::less{}(&name, names.data() + names.size()))
    return profile_->peers->identities[static_cast<std::size_t>(&name - names.data())];
  if (const auto found = peers().find(name); found != peers().end()) return found->second;
  return error{errc::not_found, "this engine has no peer called \"" + name + "\"; add it to the engine's \"peers\""};
}

expected<identity> engine_context::local_called(const std::string& name) const {
  return core_->catalog->find(*core_, name);
}

time_ms engine_context::now_ms() const {
  return core_->services->now_ms();
}

random_source& engine_context::random() const noexcept {
  return core_->services->random();
}

std::string engine_context::name_in_log() const {
  return profile_ && !profile_->name.empty() ? profile_->name : to_short_string(self_);
}

void engine_context::event(std::string name, std::vector<event_field> fields) const {
  auto engine_name = name_in_log();
  if (internal::current_turn() == nullptr) return report_event(*core_, self_, engine_name, name, fields);
  auto report = [core = std::weak_ptr{core_}, self = self_, event = std::move(name), fields = std::move(fields),
                 engine_name = std::move(engine_name)] {
    if (const auto alive = core.lock()) report_event(*alive, self, engine_name, event, fields);
  };
  internal::run_when_committed(std::move(report));
}

} // namespace hanse
