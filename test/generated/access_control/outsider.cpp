// What the outsider does. It knows the formats and all names, and draws every field. It knows of no weakness.
#include "generated/access_control/town.hpp"

#include <hanse/actors/engine/bodies/error_encoding.hpp>
#include <hanse/actors/engine/bodies/handler_lookup.hpp>
#include <hanse/protocols/routing/engine_address.hpp>
#include <hanse/transport/router/watch_table.hpp>

namespace outsiders {

using namespace hanse;

namespace {

void write_handle(msgpack_writer& out, const actor_address& handle) {
  if (!handle.at) return out.nil();
  if (handle.ref) out.array(2);
  out.blob(handle.at.wire());
  if (handle.ref) out.blob(handle.ref.bytes);
}

bool takes_handle(std::string_view handler) {
  return handler == "tell" || handler == "ask" || handler == "hand" || handler == "pass" || handler == "fetch";
}

/// Draws and performs one action. Common values are more likely than odd ones, so that most messages get far.
class action {
public:
  action(town& t, std::size_t number)
      : t_(t), mark_(first_action + number), random_(t.p.seed * 7919 + mark_), words_(std::to_string(mark_) + ":") {}

  std::string perform() {
    t_.w.work_for("outsider");
    const auto choice = random_.below(100);
    if (t_.p.is_harmless)
      call_politely();
    else if (choice < 4)
      watch();
    else if (choice < 7)
      list_engines();
    else if (choice < 10 && t_.p.is_member)
      advertise_topic();
    else if (choice < 18 && t_.p.is_member)
      publish();
    else if (choice >= 90 && t_.p.has_client)
      use_client_socket();
    else
      send_message();
    return words_;
  }

private:
  bool one_in(std::uint64_t n) { return outsiders::one_in(random_, n); }
  void say(const std::string& text) { words_ += " " + text; }

  // --- values ---

  identity any_identity() {
    if (t_.managed && one_in(8)) return t_.managed;
    if (one_in(3)) return any_of(random_, t_.names).first;
    return t_.id(any_of(random_, t_.p.engines).name);
  }
  identity own_identity() { return t_.id(one_in(2) ? "own" : "node outsider"); }
  std::uint64_t any_number() {
    return one_in(4) ? any_of<std::uint64_t>(random_, {255, 256, 1ULL << 40}) : random_.below(4);
  }

  reference any_reference() {
    if (!t_.handed_out.empty() && one_in(2)) return any_of(random_, t_.handed_out).ref;
    reference made_up;
    made_up.bytes[0] = static_cast<std::byte>(1 + random_.below(2));
    return made_up;
  }

  actor_address any_address() {
    if (!t_.handed_out.empty() && one_in(10)) return any_of(random_, t_.handed_out);
    actor_address address{t_.p.lures && one_in(4) ? own_identity() : any_identity()};
    if (!t_.p.lures && (address.at == t_.id("own") || address.at == t_.id("node outsider"))) address.at = t_.id("hub");
    if (one_in(5)) address.ref = any_reference();
    return address;
  }

  std::string in_words(const actor_address& a) const { return t_.name_of(a.at) + (a.ref ? "+reference" : ""); }

  /// [hops, [identity, node]…]
  void write_namers(msgpack_writer& out) {
    const auto count = random_.below(3);
    out.array(1 + count);
    out.unsigned_integer(any_number());
    for (std::uint64_t i = 0; i < count; ++i) {
      out.array(2);
      out.blob(any_identity().wire());
      out.blob(t_.id(any_of(random_, {"node host", "node friend", "node outsider"})).wire());
    }
  }

  /// [[identity or nil, namers]…]
  void write_namers_of_handles(msgpack_writer& out) {
    const auto count = random_.below(3);
    out.array(count);
    for (std::uint64_t i = 0; i < count; ++i) {
      out.array(2);
      write_handle(out, {one_in(3) ? identity{} : any_identity()});
      write_namers(out);
    }
  }

  /// Writes a field after the first seven. It mostly has the shape that its place is for.
  void write_later_field(msgpack_writer& out, std::uint64_t place) {
    if (place == 13 && !one_in(4)) return out.boolean(!one_in(4)); // whether there is a deadline
    switch (one_in(8) || place > 10 ? 7 + random_.below(6) : place) {
    case 7:
    case 8:
      return out.unsigned_integer(one_in(4) ? any_number() : 0);
    case 9:
      return write_namers(out);
    case 10:
      return write_namers_of_handles(out);
    case 11:
      return write_handle(out, any_address());
    default:
      return out.nil();
    }
  }

  bytes any_header(call_kind kind, const reference& target, const std::string& types) {
    const auto count = one_in(3) ? 8 + random_.below(8) : 7;
    msgpack_writer out;
    const auto write_reference = [&out](const reference& r) { r ? out.blob(r.bytes) : out.nil(); };
    out.array(count);
    out.unsigned_integer(static_cast<std::uint8_t>(kind));
    write_reference(target);
    const auto sender = one_in(3) ? actor_address{{}, one_in(3) ? any_reference() : reference{}} : any_address();
    sender.at ? out.blob(sender.at.wire()) : out.boolean(!one_in(3));
    write_reference(sender.ref);
    out.unsigned_integer(one_in(12) ? any_of(random_, all_handlers()).name : 0);
    types.empty() ? out.nil() : out.text(types);
    write_reference(kind == call_kind::piece || one_in(20) ? any_reference() : reference{});
    for (std::uint64_t place = 7; place < count; ++place) write_later_field(out, place);
    say("header(kind " + std::to_string(static_cast<int>(kind)) + ", sender " + in_words(sender) +
        (target ? ", a target" : "") + (types.empty() ? "" : ", " + types) + ", " + std::to_string(count) + " fields)");
    auto header = encode(call_header{});
    header.resize(4); // the magic bytes
    header.insert(header.end(), {static_cast<std::byte>(out.size() >> 8), static_cast<std::byte>(out.size())});
    append(header, out.view());
    return header;
  }

  bytes any_arguments() {
    const std::string handler = one_in(8) ? any_of(random_, {"uint64_t", "quit"}) : any_of(random_, handler_names);
    const auto handle = any_address();
    const auto arguments = arguments_for(handler, mark_, handle, "bye");
    const auto form = random_.below(16);
    if (form == 0) {
      say("text");
      return *encode_body(std::string{"text"});
    }
    const std::string name = form == 1   ? "h:?"
                             : form == 2 ? any_of(random_, {"h:", "h:uint64_t", "h:note_atom,#"})
                                         : "";
    say(name + (form == 1 ? "" : handler + (takes_handle(handler) ? "(" + in_words(handle) + ")" : "")));
    if (name.empty()) return arguments;
    msgpack_writer named;
    named.array(2);
    named.blob(as_byte_view(name));
    named.raw(form == 1 ? *encode_body() : arguments);
    return std::move(named).take();
  }

  bytes payload_for(call_kind kind, const std::string& types) {
    const auto why = caf::make_error(caf::sec::runtime_error, "from outside");
    if (kind == call_kind::failure || kind == call_kind::exit || kind == call_kind::down)
      return hanse::internal::encode_error(why);
    if (kind == call_kind::hold || kind == call_kind::release) return to_bytes(any_reference().bytes);
    if (kind != call_kind::piece) return types == "caf::error" ? *encode_body(why) : any_arguments();
    msgpack_writer piece;
    piece.array(2);
    piece.unsigned_integer(one_in(4) ? any_number() : 0);
    piece.blob(any_arguments());
    return std::move(piece).take();
  }

  /// Repeats the first part of a body, or puts another header before it.
  void splice(bytes& body) {
    say("spliced");
    auto front = one_in(2) ? encode(call_header{}) : body;
    front.resize(front.size() - split_call(front).arguments.size());
    body.insert(body.begin(), front.begin(), front.end());
  }

  // --- actions ---

  void send(post p) { compat::anon_send(t_.w["outsider"].core()->router, std::vector<post>{std::move(p)}); }

  void call_politely() {
    const auto e = any_of(random_, t_.p.engines);
    const std::string handler = any_of(random_, handler_names);
    if (t_.p.is_closed(e, handler) || handler == "bounce") return;
    auto body = encode(call_header{.sender = actor_address{}});
    append(body, arguments_for(handler, mark_, {t_.id(any_of(random_, {"hub", "far-hub"}))}, ""));
    auto p = note_to(t_.id("own"), t_.id(e.name), {"open", 1, 0}, shared_bytes{std::move(body)});
    p.message.kind = message_kind::ask;
    p.reliable = one_in(2);
    say("asks " + e.name + " " + handler);
    send(std::move(p));
  }

  /// The outsider's node signs, so the source is one of its own. That node also assigns the id and the stream.
  void send_message() {
    using enum message_kind;
    auto to = actor_address{any_identity(), one_in(20) ? any_reference() : reference{}};
    if (!t_.handed_out.empty() && one_in(12)) to = any_of(random_, t_.handed_out);
    auto p =
        note_to(own_identity(), to.at, actors_protocol(), {}, any_of<std::uint32_t>(random_, {2, 300, 2000, 30'000}));
    auto& m = p.message;
    if (one_in(3)) m.protocol = {any_of(random_, {"open", "open", "small", "giver", "echo", "hanse.node"}), 1, 0};
    m.kind = one_in(16) ? any_of(random_, {reply, fault}) : any_of(random_, {tell, tell, ask});
    if (m.kind == reply || m.kind == fault || (m.kind == ask && one_in(8)))
      m.in_reply_to = one_in(2) ? t_.last_request : 1 + random_.below(3);
    if (one_in(20)) m.routing = {.scope = scope_kind::domain, .domain = t_.id("lab")};
    m.transport.ordered = one_in(8);
    m.transport.reliable = one_in(8);
    p.traced = one_in(16);
    p.reliable = one_in(5);
    say(std::string{p.reliable ? "reliably " : ""} +
        std::array{"tells", "asks", "answers", "fails"}.at(static_cast<std::size_t>(m.kind)) + " " + t_.name_of(to.at) +
        " in " + m.protocol.name);
    auto kind = call_kind::call;
    std::string types;
    bytes body;
    if (!one_in(6)) {
      if (one_in(5)) kind = one_in(4) ? call_kind::piece : static_cast<call_kind>(random_.below(13));
      if (one_in(to.ref ? 2 : 16)) types = any_of(random_, {"uint64_t", "caf::error", "outsiders::note_atom;uint64_t"});
      body = any_header(kind, to.ref, types);
    }
    append(body, payload_for(kind, types));
    if (one_in(12)) splice(body);
    m.body = shared_bytes{std::move(body)};
    send(std::move(p));
  }

  void list_engines() {
    say("lists the engines");
    look_around(t_);
  }

  void watch() {
    const monitor_message said{any_identity(), one_in(6) ? errc::engine_down : errc::none, "", one_in(6)};
    const auto node = t_.id(any_of(random_, {"node host", "node host", "node friend"}));
    say((said.down != errc::none ? "reports the end of "
         : said.unwatch          ? "unwatches "
                                 : "watches ") +
        t_.name_of(said.engine) + " at " + t_.name_of(node));
    send(note_to(t_.id("node outsider"), node, {"hanse.monitor", 1, 0}, shared_bytes{encode(said)}));
  }

  void advertise_topic() {
    const auto& key = t_.w.key("own topic " + std::to_string(random_.below(2)));
    topic_advert advert{key.identity(), mark_, t_.id("lab"), any_of(random_, {"news", "alerts", "other"}), {}, {}};
    if (!one_in(3)) advert.tags = {"weather"};
    if (!one_in(3)) advert.publishers = {one_in(4) ? any_identity() : t_.id("node outsider")};
    if (!check(advert)) return;
    t_.names[advert.topic] = "own topic";
    say("advertises a topic " + advert.name + (advert.tags.empty() ? "" : " with a tag") +
        (advert.publishers.empty() ? "" : " for " + t_.name_of(advert.publishers.front())));
    (void)t_.w["outsider"].parts()->topics->add(sign(advert, key));
  }

  void publish() {
    auto& topics = *t_.w["outsider"].parts()->topics;
    const auto known = topics.reports();
    if (!known || known->empty()) return;
    const auto topic = any_of(random_, *known).info.advert.value.topic;
    say("publishes in " + t_.name_of(topic));
    const auto mode = one_in(4) ? event_mode::unreliable : event_mode::causal;
    const auto source = own_identity();
    if (topics.publish(topic, shared_bytes{any_arguments()}, source, mode))
      ++t_.seen.evidence["the outsider publishes"];
  }

  void use_client_socket() {
    const auto topic = any_of(random_, {"news", "alerts"});
    const auto number = 1 + random_.below(4);
    // The host dials no private address that others name. The world stands in for both transports.
    const auto address =
        to_text({any_identity(), any_identity(), any_of(random_, {"tls://127.0.0.1:1", "unix:///nowhere"})});
    const auto request = any_of<nlohmann::json>(
        random_, {{{"command", "topic_subscribe"}, {"topic", topic}},
                  {{"command", "topic_subscribe"}, {"domain", "lab"}, {"tag", "weather"}},
                  {{"command", "topic_events"}, {"subscription", number}},
                  {{"command", "topic_unsubscribe"}, {"subscription", number}},
                  {{"command", "dial_engine"}, {"address", address ? *address : ""}},
                  {{"command", any_of(random_, {"engines", "status", "topic_list", "shutdown", "reload"})}},
                  {{"command", any_of(random_, {"domain_members", "domain_keys", "domain_leave"})}, {"domain", "lab"}},
                  {{"command", "topic_publish"}, {"topic", topic}, {"body", {"note", mark_}}},
                  {{"command", "stop_engine"}, {"engine", to_string(any_identity())}}});
    say("as a client: " + request.dump());
    if (t_.command(request, true)) ++t_.seen.evidence["a command of the client succeeds"];
  }

  town& t_;
  const mark mark_;
  seeded_random random_;
  std::string words_;
};

} // namespace

bytes arguments_for(const std::string& handler, mark m, const actor_address& handle, const std::string& text) {
  if (handler == "uint64_t") return *encode_body(m);
  if (handler == "quit") return *encode_body(handler, m, farewell{text});
  msgpack_writer out;
  out.array(takes_handle(handler) ? 3 : 2);
  out.text(handler);
  out.unsigned_integer(m);
  if (takes_handle(handler)) write_handle(out, handle);
  return std::move(out).take();
}

void look_around(town& t) {
  const auto engines = t.w["outsider"].engines();
  t.w.expect(engines.has_value(), "the outsider's node lists its engines");
  for (const auto& e : *engines) {
    auto line = "the list has " + t.names.try_emplace(e.id, "an unnamed engine").first->second + " as " + e.name;
    for (const auto& protocol : e.protocols) line += " " + protocol.name;
    t.seen.view.insert(line);
  }
}

std::string perform_action(town& t, std::size_t number) {
  return action{t, number}.perform();
}

} // namespace outsiders
