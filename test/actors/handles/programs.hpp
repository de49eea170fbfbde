// Generated programs of CAF actors, and the places where they run. HANSE_SEED and HANSE_PROGRAMS choose other programs.
#pragma once

#include "actors/handles/subject.hpp"

#include <caf/config_value.hpp>
#include <caf/timestamp.hpp>
#include <caf/uri.hpp>

#include <bit>
#include <cmath>
#include <cstdlib>

namespace handles_test {

class value_maker {
public:
  explicit value_maker(std::uint64_t seed) : random_(seed) {}

  std::uint64_t below(std::uint64_t bound) { return random_.below(bound); }

  /// Numbers of every length are equally likely.
  template <class T>
  T number() {
    const auto bits = random_.next_u64() >> below(64);
    return static_cast<T>(below(2) ? bits : ~bits);
  }

  double real() {
    const auto x = below(8) ? std::bit_cast<double>(random_.next_u64()) : INFINITY;
    return std::isnan(x) ? -0.0 : x;
  }

  template <class Text = std::string>
  Text text() {
    if constexpr (std::is_same_v<Text, std::string>)
      if (below(4) == 0) return below(2) ? "open" : "0x00";
    Text made(below(6), 'a');
    if (below(2))
      for (auto& c : made) c = number<typename Text::value_type>();
    return made;
  }

  caf::error failure(int depth = 0) {
    switch (below(5)) {
    case 0:
      return caf::make_error(caf::exit_reason::user_shutdown);
    case 1:
      return caf::make_error(caf::sec::invalid_argument, text());
    case 2:
      return caf::make_error(shop::shop_error::empty);
    case 3:
      return caf::make_error(caf::sec::bad_function_call, number<std::int32_t>(), std::string(below(2000), 'x'));
    default:
      return caf::error{shop::shop_error::closed,
                        depth < 2 ? caf::make_message(text(), message(depth + 1)) : caf::message{}};
    }
  }

  shop::tree tree() {
    shop::tree root;
    for (auto levels = below(65); levels > 0; --levels) root = {number<std::int32_t>(), {std::move(root), {}}};
    return root;
  }

  shop::record record(int depth) {
    shop::record r;
    if (below(2)) r.note = text();
    if (below(2)) r.either = text();
    if (below(3) == 0) r.either = real();
    for (auto left = below(4); left > 0; --left) {
      r.table[text()] = number<std::int16_t>();
      r.small.insert(number<std::uint8_t>());
      r.pixels.push_back(number<std::uint8_t>());
      r.bits.push_back(below(2) == 1);
    }
    r.triple[below(3)] = number<std::uint16_t>();
    r.pair = {static_cast<float>(number<std::int32_t>()) / 7, text<std::u16string>()};
    if (below(2)) r.problem = failure(depth + 1);
    r.anything = message(depth + 1);
    return r;
  }

  caf::message message(int depth = 0) {
    using caf::make_message;
    switch (below(depth < 3 ? 14 : 10)) {
    case 0:
      return {};
    case 1:
      return make_message(number<std::int8_t>(), number<std::int16_t>(), number<std::int32_t>(),
                          number<std::int64_t>());
    case 2:
      return make_message(number<std::uint8_t>(), number<std::uint16_t>(), number<std::uint32_t>(),
                          number<std::uint64_t>());
    case 3:
      return make_message(below(2) == 1, real(), static_cast<double>(number<std::int64_t>()) / 3);
    case 4:
      return make_message(text(), text<std::u16string>(), text<std::u32string>());
    case 5:
      return make_message(caf::byte_buffer(below(40), number<compat::byte_type>()), door::open_atom_v);
    case 6:
      return make_message(caf::timespan{number<std::int64_t>()}, caf::timestamp{caf::timespan{number<std::int32_t>()}});
    case 7:
      return make_message(*caf::make_uri("https://example.org/a?n=" + std::to_string(below(9))), caf::unit);
    case 8:
      return make_message(
          caf::config_value{caf::config_value::list{caf::config_value{text()}, caf::config_value{real()}}});
    case 9:
      return make_message(shop::shop_error::empty, caf::error{});
    case 10:
      return make_message(failure(depth));
    case 11:
      return make_message(message(depth + 1), message(depth + 1));
    case 12:
      return make_message(record(depth));
    default:
      return depth == 0 ? make_message(tree()) : make_message(shop::tree{});
    }
  }

  caf::message overloaded() {
    const auto n = number<std::int32_t>();
    const std::array all{caf::make_message(shop::deposit{n}),
                         caf::make_message(shop::withdrawal{n}),
                         caf::make_message(door::open_atom_v),
                         caf::make_message(till::open_atom_v),
                         caf::make_message(text()),
                         caf::make_message(caf::timespan{n}),
                         caf::make_message(std::int64_t{n}),
                         caf::make_message(n),
                         caf::make_message(std::vector<std::int32_t>(below(2), n)),
                         caf::make_message(std::vector<std::string>(below(2), "a"))};
    return all[below(all.size())];
  }

private:
  seeded_random random_;
};

/// An actor that has ended gives no answer. The errors that say so are a listed difference.
inline bool means_gone(const caf::error& why) {
  return why == caf::sec::request_receiver_down || why == caf::sec::broken_promise || why == errc::engine_down ||
         why == errc::in_doubt;
}

/// Sends a request with any content. Its answer goes into the order of the observer's messages, if CAF promises one.
inline void request(caf::event_based_actor* self, const observer& who, const subject_actor& to,
                    const caf::message& content, bool is_ordered) {
  const auto id = self->new_request_id(caf::message_priority::normal);
  auto note = [seen = who.seen, ends = who.ends, is_ordered](const std::string& text) {
    if (is_ordered)
      seen->push_back("answer " + text);
    else
      ends->insert("answer " + text);
  };
  self->add_multiplexed_response_handler(
      id.response_id(),
      caf::behavior{[note, self, ends = who.ends](const caf::error& why) {
                      if (means_gone(why) || !self->current_sender()) // CAF 1.0 bounces with the exit reason
                        ends->insert("no answer");
                      else
                        note(text_of(why));
                    },
                    [note] { note("nothing"); }, [note](bool x) { note(x ? "yes" : "no"); },
                    [note](std::int32_t x) { note(std::to_string(x)); }, [note](const std::string& x) { note(x); },
                    [note](shop::echo_atom, const caf::message& m) { note("echo " + text_of(m)); }});
  compat::deliver(to, caf::strong_actor_ptr{self->ctrl()}, id, content, nullptr);
}

/// Where a program runs: its observers are clients, and its subject is their server.
class stage {
public:
  virtual ~stage() = default;
  virtual caf::actor_system& clients() = 0;
  virtual subject_actor spawn(const std::shared_ptr<journal>& seen) = 0;
  virtual subject_actor publish(const subject_actor& own) = 0; ///< returns the handle for the clients
  virtual subject_actor child_of(const subject_actor& parent) = 0;
  virtual void before_turn() {}
  virtual void settle() = 0; ///< returns when nothing more happens
};

class simulated_stage : public stage {
public:
  simulated_stage(two_sides& sides, bool is_remote) : sides_(sides), is_remote_(is_remote) {}

  caf::actor_system& clients() override {
    sides_.w.work_for("near");
    return sides_.w.actors();
  }
  subject_actor spawn(const std::shared_ptr<journal>& seen) override {
    sides_.w.work_for("far");
    return sides_.spawn(seen);
  }
  subject_actor publish(const subject_actor& own) override {
    if (!is_remote_) return own;
    const auto hosted = sides_.w["far"].host(own, {.key = key_, .supervisors = {sides_.w["near"].id()}});
    REQUIRE(hosted);
    return sides_.w["near"].remote<subject_actor>(hosted->id);
  }
  subject_actor child_of(const subject_actor& parent) override { return sides_.child_of(parent); }
  void settle() override { sides_.w.run_for(is_remote_ ? 2500 : 1); }

protected:
  two_sides& sides_;
  const bool is_remote_;
  std::optional<key_pair> key_;
};

/// One run of a program: two observers act in turns, and each turn is one handler.
class program {
public:
  /// `before` gets the handle of the subject before the first turn.
  program(stage& where, std::uint64_t seed, const std::function<void(const subject_actor&)>& before = {})
      : make_(seed), observers_{observer{where.clients()}, observer{where.clients()}},
        subject_monitors_(make_.below(2) == 0) {
    engine_ = where.spawn(seen_);
    target_ = where.publish(engine_);
    if (make_.below(2)) target_ = where.child_of(target_);
    if (before) before(target_);
    for (auto turns = 1 + make_.below(5); turns > 0; --turns) {
      const auto who = make_.below(2);
      where.before_turn();
      observers_[who].run([this, who](caf::event_based_actor* self) {
        for (auto steps = 1 + make_.below(6); steps > 0 && step(self, who); --steps) {
        }
      });
      where.settle();
    }
  }

  /// Returns the messages and answers that the actors have got, without the reports of ends and errors.
  std::multiset<std::string> arrivals() const {
    std::multiset<std::string> all{seen_->begin(), seen_->end()};
    for (const auto& o : observers_) all.insert(o.seen->begin(), o.seen->end());
    std::erase_if(all, [](const std::string& line) {
      return line.starts_with("down ") || line.starts_with("ended ") || line.starts_with("error ") ||
             line.starts_with("answer message(");
    });
    return all;
  }

  /// Returns all that the actors have seen, and ends them.
  std::string finish() {
    std::string all = "subject\n";
    for (const auto& line : *seen_) all += "  " + line + '\n';
    for (const auto& o : observers_) {
      all += "observer\n";
      for (const auto& line : *o.seen) all += "  " + line + '\n';
      for (const auto& line : *o.ends) all += "  " + line + '\n';
    }
    for (const auto& o : observers_) caf::anon_send_exit(o.handle, caf::exit_reason::kill);
    for (const auto& actor : {target_, engine_}) caf::anon_send_exit(actor, caf::exit_reason::kill);
    return all;
  }

  std::string steps; ///< for the report of a difference

private:
  /// Returns false if the turn must end.
  bool step(caf::event_based_actor* self, std::size_t who) {
    const auto kind = make_.below(20);
    steps += ' ' + std::to_string(who) + ':' + std::to_string(kind);
    if (kind >= 6) return call(self, observers_[who], kind);
    if (kind < 2) self->monitor(target_);
    // CAF promises no order between the `down` and the `exit` message of one actor, and the latter ends the subject.
    if (kind == 2 && !subject_monitors_) self->link_to(target_);
    if (kind == 3) self->unlink_from(target_);
    if (kind < 4 || make_.below(2)) return true;
    if (kind == 4)
      self->send_exit(target_, reason()); // its receiver removes a link, which would race with further steps
    else
      self->quit(reason());
    return false;
  }

  bool call(caf::event_based_actor* self, const observer& who, std::uint64_t kind) {
    using caf::make_message;
    const auto n = static_cast<std::int32_t>(make_.below(1000));
    const std::map<std::uint64_t, std::function<caf::message()>> contents{
        {8, [&] { return make_message(shop::echo_atom_v, make_.message()); }},
        {11, [&] { return make_message(shop::fail_atom_v, make_.failure()); }},
        {12, [&] { return n % 2 ? make_message(shop::promise_atom_v) : make_message(shop::fulfil_atom_v, n); }},
        {13, [&] { return make_message(shop::delegate_atom_v, n); }},
        {14, [&] { return make_message(shop::subscribe_atom_v); }},
        {15, [&] { return make_message(shop::notify_atom_v, n); }},
        {16, [&] { return make_message(shop::is_me_atom_v, observers_[n % 2].handle); }},
        {17,
         [&] { return subject_monitors_ ? make_message(shop::watch_me_atom_v) : make_message(shop::link_me_atom_v); }},
        {18, [&] { return make_message(shop::quit_atom_v, reason()); }},
        {19, [&] { return make_.overloaded(); }}};
    const auto content = kind < 8 ? make_.overloaded() : std::prev(contents.upper_bound(kind))->second();
    const bool is_delegated = kind == 13;
    if (is_delegated || make_.below(2))
      request(self, who, target_, content, !is_delegated);
    else
      compat::deliver(target_, caf::strong_actor_ptr{self->ctrl()}, caf::make_message_id(), content, nullptr);
    return !is_delegated; // an engine that ends cannot send the answer that it has delegated
  }

  caf::error reason() { return make_.below(3) == 0 ? caf::error{} : make_.failure(); }

  value_maker make_;
  std::array<observer, 2> observers_;
  const bool subject_monitors_;
  std::shared_ptr<journal> seen_ = std::make_shared<journal>();
  subject_actor engine_, target_;
};

inline std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const auto* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 10) : otherwise;
}

} // namespace handles_test
