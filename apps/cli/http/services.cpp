#include "hanse/cli/http/services.hpp"

#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/text/json/body_text.hpp"

#include <algorithm>

namespace hanse::app::ingress {
namespace {

constexpr std::chrono::seconds description_age_max{2}; ///< longer: new fields of results lack their names for longer
constexpr std::chrono::seconds describe_timeout{5};
constexpr std::uint8_t standing_of_stranger = 3;

/// The engines that can describe a service, with the best one first.
struct destination {
  std::string to, protocol;
  std::vector<listed_engine> engines;
};

expected<std::vector<listed_engine>> engines_that_take_calls(node_link& node,
                                                             const std::optional<std::string>& called = {}) {
  std::vector<listed_engine> all;
  for (engines_request request{.called = called};;) {
    HANSE_TRY(auto page, node.ask(request));
    for (auto& e : page.engines)
      if (!e.protocols.empty()) all.push_back(std::move(e));
    if (!page.continue_after) return all;
    request.after = *page.continue_after;
  }
}

expected<destination> find_engine(node_link& node, const std::string& target) {
  auto engines = engines_that_take_calls(node, target);
  if (!engines && engines.error().detail.contains("unknown key")) { // a node of 0.10 leaves the choice to its client
    engines = engines_that_take_calls(node);
    if (engines)
      std::erase_if(*engines, [&target](const listed_engine& e) {
        return to_string(e.id) != target && e.name != target && e.node_name + '/' + e.name != target;
      });
  }
  if (engines.code() == errc::not_found) return error{errc::engine_down, engines.error().detail};
  if (engines.code() == errc::bad_value) return error{errc::no_route, engines.error().detail};
  if (!engines) return engines.error();
  if (!target.starts_with("hk1")) // anybody can take a name, also that of a node
    std::erase_if(*engines, [](const listed_engine& e) { return e.standing >= standing_of_stranger; });
  if (engines->empty())
    return error{errc::engine_down, "no engine " + target + " runs at a node that is known here; see `hanse engines`"};
  if (engines->size() > 1)
    return error{errc::no_route, "several engines are called " + target + "; name one as NODE/ENGINE"};
  return destination{to_string(engines->front().id), to_string(engines->front().protocols.front()), *engines};
}

/// The newest minor version describes the domain's service, because older engines skip the fields that it adds.
expected<destination> find_in_domain(node_link& node, const service_name& name) {
  HANSE_TRY(const auto wanted, parse_protocol_id(name.protocol));
  HANSE_TRY(const auto status, node.ask(domain_status_request{name.target}));
  HANSE_TRY(const auto domain, node.ask(domain_members_request{name.target}));
  HANSE_TRY(auto engines, engines_that_take_calls(node));
  const auto minor_of = [&](const listed_engine& e) {
    for (const auto& p : e.protocols)
      if (p.name == wanted.name && p.major == wanted.major) return static_cast<int>(p.minor);
    return -1;
  };
  std::erase_if(engines, [&](const listed_engine& e) {
    return minor_of(e) < 0 || std::ranges::find(domain.members, e.node, &listed_member::id) == domain.members.end();
  });
  if (engines.empty() || status.domains.empty())
    return error{errc::engine_down,
                 "no engine in " + name.target + " speaks " + name.protocol + "; see `hanse engines`"};
  std::ranges::sort(engines, {},
                    [&](const listed_engine& e) { return std::tuple{!e.present, -minor_of(e), ~e.version}; });
  return destination{to_string(status.domains.front().domain), name.protocol, std::move(engines)};
}

/// The engine's own protocol would not do, because a program might run a handler for the request.
expected<unit> ask_for_description(node_link& node, const identity& engine, found_service& to) {
  const auto ask_in = [&](const char* protocol) {
    return node.call({to_string(engine), protocol, *body_from_text("[]", "?"), describe_timeout});
  };
  // A node answers for its C++ engines, and refuses their protocol for a program.
  auto answer = ask_in("hanse.actors/1.0");
  const bool is_cpp = !answer.failed || answer.failed->why != errc::unsupported_protocol;
  if (!is_cpp) answer = ask_in("hanse.description/1.0");
  const error silent{errc::unsupported_version, "the engine does not describe its handlers; upgrade its program"};
  if (answer.failed) {
    const auto& why = answer.failed->why;
    if (why == errc::unsupported_protocol || why == errc::schema_mismatch) return silent;
    return error{why == errc::in_doubt ? errc::engine_down : why.code, why.detail}; // the client's call has not left
  }
  msgpack_reader in{std::as_bytes(std::span{answer.body}), answer.body.size()};
  in.array_exactly(1);
  to.description = in.text(SIZE_MAX);
  if (!in.finish() || !read_interface(to.engine, to.description, is_cpp)) return silent;
  // A rule of a handler may admit this engine only because of its node, and a web client must not get those rights.
  // A program leaves such handlers out of its description, but its `__call__` would lead to them by their names.
  std::erase_if(to.engine.handlers,
                [is_cpp](const handler& h) { return h.has_rule || (!is_cpp && h.name == "__call__"); });
  return ok();
}

} // namespace

expected<std::shared_ptr<const found_service>> service::recent() {
  const auto now = steady_now();
  return last_ && (now < searched_at_ + description_age_max || searching_.is_locked()) ? last_ : fresh(now);
}

expected<std::shared_ptr<const found_service>> service::fresh(steady_time since) {
  const std::lock_guard turn{searching_};
  if (searched_at_ >= since) return last_;
  const auto began = steady_now();
  auto found = [&]() -> expected<std::shared_ptr<const found_service>> {
    HANSE_TRY(const auto where, name.protocol.empty() ? find_engine(node_, name.target) : find_in_domain(node_, name));
    error why;
    for (const auto& engine : where.engines) {
      auto made = std::make_shared<found_service>();
      made->to = where.to;
      made->protocol = where.protocol;
      made->asked_at = began;
      const auto described = ask_for_description(node_, engine.id, *made);
      if (described) return std::shared_ptr<const found_service>{made};
      why = described.error();
      const bool is_busy = why == errc::timed_out || why == errc::expired || why == errc::queue_full;
      if (is_busy && last_ && (*last_)->to == where.to) return last_;
    }
    return why;
  }();
  searched_at_ = began;
  return last_ = std::move(found);
}

} // namespace hanse::app::ingress
