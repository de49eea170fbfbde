#include "hanse/protocols/routing/gate.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>
#include <format>

// Beside calls, the gate decides these cases:
//
// - A party may send a large message in pieces if it is admitted, or if the message answers a request of the engine.
// - A party may answer a request or a durable call that the engine has sent to it.
// - A party may hand over objects and forward calls if the operator has named it in a resharding. A forwarded call is
//   checked against its original sender.

namespace hanse::internal {
namespace {

verdict refused(std::string why, errc code = errc::permission_denied) {
  return {verdict::kind::no, {code, std::move(why)}};
}

verdict while_domains_load() {
  return {verdict::kind::not_yet, {errc::queue_full, "the engine's node is still loading its domains; try again"}};
}

std::string party_in_words(const party& who, const visit& v) {
  if (!who.id) return "all the parties that have passed its handle on";
  const auto name =
      to_short_string(who.id) + (who.node && who.node != who.id ? " on the node " + to_short_string(who.node) : "");
  return who == v.signer ? name : name + ", which has named it to the sender";
}

/// Own peers count as supervisors, as with CAF's middleman.
bool is_supervisor(const gate& g, const party& who) {
  if (g.access && g.access->is_own_peer(who.node)) return true;
  return std::ranges::any_of(g.supervisors, [&](const identity& id) { return id && (id == who.id || id == who.node); });
}

bool may_supervise(const gate& g, const visit& v) {
  const auto may_name = [&g](const party& who) { return who.node == g.host || is_supervisor(g, who); };
  return (is_supervisor(g, v.signer) || (g.is_durable && v.signer.id == g.host)) &&
         std::ranges::all_of(v.named.namers, may_name);
}

/// Returns the closed handler that the arguments begin with. Looks inside each [binary, [arguments…]], which may name a
/// handler, and past the word by which Python programs name their handler without a name.
std::optional<std::string_view> closed_handler_in(byte_view arguments, const std::vector<std::string_view>& closed) {
  if (closed.empty()) return std::nullopt;
  msgpack_reader in{arguments, arguments.size()};
  in.allow_arguments();
  while (in.array(arguments_tokens_max) == 2 && in.peek() == token_kind::blob) in.blob(arguments.size());
  while (in.peek() == token_kind::text) {
    const auto word = in.text(arguments.size());
    if (std::ranges::count(closed, word) > 0) return word;
    if (word != "__call__") break;
  }
  return std::nullopt;
}

/// Returns the word with which the arguments begin. That is the name of their handler, if the handler has one.
std::optional<std::string_view> first_word_in(byte_view arguments) {
  msgpack_reader in{arguments, arguments.size()};
  in.allow_arguments();
  if (in.array(arguments_tokens_max) == 0 || in.peek() != token_kind::text) return std::nullopt;
  return in.text(arguments.size());
}

/// Whether a call can be meant for one of these handlers.
bool may_be_for(const std::vector<std::string>& handlers, const gate& g, const visit& v) {
  if (handlers.empty()) return false;
  if (v.what != purpose::call || v.arguments.empty()) return true;
  const auto word = first_word_in(v.arguments);
  return word ? std::ranges::count(handlers, *word) > 0 : !g.is_in_program;
}

verdict refusal_of(const party& who, const gate& g, const visit& v) {
  if (g.access->has_callers()) return refused("the engine does not take calls from " + party_in_words(who, v));
  const bool admits_added = g.access->rules().callers->has_added_peers;
  auto result = refused(std::format("the engine does not take calls from {}; the operator of the node {} must {}give "
                                    "the engine a rule",
                                    party_in_words(who, v), to_short_string(g.host),
                                    admits_added ? "run `hanse add` with that node's ticket, or " : ""));
  result.stranger = who.id ? who : v.signer;
  return result;
}

/// Applies the engine's rule to the signer and to each namer. The message gets only what all of them would get.
verdict by_rules(const gate& g, const visit& v) {
  const auto& access = *g.access;
  const bool is_admitted_as_event = v.is_event && !access.has_callers();
  verdict result;
  for (std::size_t i = 0; i <= v.named.namers.size(); ++i) {
    const auto& who = i == 0 ? v.signer : v.named.namers[i - 1];
    if (!is_admitted_as_event && !access.admits(who.id, who.node) && !is_supervisor(g, who)) {
      auto opened = access.opened_handlers(who.id, who.node);
      std::erase_if(opened, [&result](const std::string& handler) { return !result.opens(handler); });
      if (!may_be_for(opened, g, v)) return refusal_of(who, g, v);
      result.only = std::move(opened);
    }
    const auto closed = access.closed_handlers(who.id, who.node);
    if (const auto handler = closed_handler_in(v.arguments, closed))
      return refused("the handler " + std::string{*handler} + " does not take calls from " + party_in_words(who, v));
    result.closed.insert(result.closed.end(), closed.begin(), closed.end());
  }
  return result;
}

verdict judge(const gate& g, const visit& v) {
  const auto& access = g.access;
  assert_that(g.is_engine || !access, "only an engine has rules");
  if (v.what == purpose::keep_books && (g.is_engine || v.signer.id != v.signer.node))
    return refused("only nodes tell each other of references", errc::wrong_signer);
  if (v.named && v.named.hops > hops_max)
    return refused("a third party has started this exchange, and it has gone on for " + std::to_string(hops_max) +
                   " messages; to go on, call remote(caller(self).id)");
  if (v.what == purpose::use_service &&
      std::ranges::count(v.named.namers, g.host, &party::node) < std::ssize(v.named.namers))
    return refused("a topic or a service takes no message through a handle that another node has passed");
  if (!g.is_engine || (v.what == purpose::answer && g.is_durable)) return {};

  auto result = access ? by_rules(g, v) : verdict{};
  const bool is_all_open = result.opens_all();
  assert_that(result ? result.why.code == errc::none : result.why.code != errc::none,
              "the rules give a reason exactly if they refuse");
  if (!is_all_open && v.are_domains_loading && access->names_domain()) return while_domains_load();
  if (v.what == purpose::send_piece && v.is_awaited) return {};
  if (!result) return result;
  if (v.flaw.code != errc::none) return {verdict::kind::no, v.flaw};
  if (v.names_reference) return refused("an engine has no references", errc::bad_value);
  if (v.what == purpose::supervise && !may_supervise(g, v))
    return refused("only the supervisors of an engine may end it, link it to themselves or send it an error; "
                   "name them in engine_options::supervisors");
  if (v.what == purpose::read_exit_reason && !is_all_open && !is_supervisor(g, v.signer))
    return refused("some handlers are closed to this watcher");
  return result;
}

} // namespace

bool verdict::opens(std::string_view handler) const {
  return std::ranges::count(closed, handler) == 0 && (!only || std::ranges::count(*only, handler) > 0);
}

admission verdict::admitted() const {
  assert_that(pass.has_value(), "a host gets only what a gate has admitted");
  return *pass;
}

verdict gate::decide(const visit& v) const {
  auto result = judge(*this, v);
  if (result) result.pass = admission{};
  return result;
}

verdict gate::decide_event(const identity& publisher, std::span<const identity> hosts, byte_view arguments) const {
  auto best = decide({.signer = {publisher, publisher}, .arguments = arguments, .is_event = true});
  const auto try_as = [&](const party& who) {
    auto other = decide({.signer = who, .arguments = arguments, .is_event = true});
    if (other && (!best || other.closed.size() < best.closed.size())) best = std::move(other);
  };
  for (const auto& node : hosts) try_as({publisher, node});
  if (access && !best.opens_all())
    for (const auto& engine : access->engines_at(publisher)) try_as({engine, publisher});
  assert_that(best.is != verdict::kind::not_yet, "the gate decides an event at once");
  return best;
}

bool gate::admits_node(purpose what, const identity& node,
                       const std::function<identity(const identity&)>& host_of) const {
  const auto passes = [&](const identity& id) { return static_cast<bool>(decide({what, {id, node}})); };
  const auto passes_there = [&](const identity& engine) { return host_of(engine) == node && passes(engine); };
  return passes(node) || std::ranges::any_of(supervisors, passes_there) ||
         (access && std::ranges::any_of(access->individuals(), passes_there));
}

visit visit_of(const envelope& message, const identity& node, const expected<checked_call>& call) {
  const party signer{message.source, node};
  if (!call) return {.signer = signer, .flaw = call.error()};
  auto v = visit_of(call->header, signer);
  if (call->header.kind == call_kind::call) v.arguments = call->arguments;
  if (is_stored_answer(message, call->header) || is_sibling_message(message, call->header)) v.what = purpose::answer;
  return v;
}

visit visit_of(const call_header& header, const party& signer) {
  visit v{.signer = signer, .named = header.named, .names_reference = static_cast<bool>(header.target)};
  if (header.kind == call_kind::piece) v.what = purpose::send_piece;
  if (header.kind == call_kind::link || header.kind == call_kind::exit) v.what = purpose::supervise;
  if (header.kind == call_kind::hold || header.kind == call_kind::release || header.kind == call_kind::down)
    v.what = purpose::keep_books;
  return v;
}

} // namespace hanse::internal
