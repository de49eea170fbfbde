// The role `puppet` of farm.cpp, which does what its input says and prints what its actors see. It knows neither of
// the two remotings. differential.py gives it the same commands over both.
#pragma once

#include <hanse/actors/base/caf_compat.hpp>

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/event_based_actor.hpp>

#include <iostream>
#include <map>
#include <set>
#include <sstream>

namespace farm {

using handle_names = std::map<std::string, caf::actor>;

inline void say(const std::string& line) {
  std::cout << line + '\n' << std::flush;
}

template <class T = std::string>
T next_word(std::istream& words) {
  T word{};
  words >> word;
  return word;
}

template <class T>
std::string code_of(const caf::expected<T>& result) {
  return result ? "no error" : to_string(static_cast<caf::sec>(result.error().code()));
}

/// Returns the id and the node of a handle, and the names of the known handles that equal it.
inline std::string describe(const caf::actor_addr& who, const handle_names& known) {
  if (!who) return "nobody";
  auto text = '<' + std::to_string(who.id()) + '@' + to_string(who.node()) + '>';
  for (const auto& [name, handle] : known)
    if (handle.address() == who) text += '=' + name;
  return text;
}

/// An actor that takes orders from its process, and letters from other puppets. A letter has a text, a handle and a
/// load. Its text is a label, the name of the handle, and the names of the actors to which it is delegated in turn.
class puppet_actor : public caf::event_based_actor {
public:
  puppet_actor(caf::actor_config& config, std::string name, bool traps_exits)
      : caf::event_based_actor(config), name_(std::move(name)), traps_exits_(traps_exits) {}

  caf::behavior make_behavior() override {
    attach_functor([name = name_](const caf::error& why) { say(name + " ended with " + to_string(why)); });
    set_error_handler([this](const caf::error& why) { note("error " + to_string(why)); });
    set_down_handler([this](const caf::down_msg& down) { note_end("down", down.source, down.reason); });
    if (traps_exits_)
      set_exit_handler([this](const caf::exit_msg& exit) {
        // Both ends of a remote link report an exit. A race in CAF decides whether the second report arrives.
        if (exits_.emplace(exit.source, to_string(exit.reason)).second) note_end("exit", exit.source, exit.reason);
      });
    return {[this](caf::put_atom, const std::string& name, const caf::actor& handle) { known_[name] = handle; },
            [this](caf::ok_atom, const std::string& orders) {
              std::istringstream words{orders};
              for (std::string verb; words >> verb;) obey(verb, words);
            },
            [this](const std::string& text, const caf::actor& handle, const std::string& load) {
              read_letter(text, handle, load);
            }};
  }

  void on_exit() override { known_.clear(); }

private:
  void note(const std::string& what) const { say(name_ + ' ' + what); }

  void note_end(const std::string& what, const caf::actor_addr& source, const caf::error& why) {
    note(what + " of " + describe(source, known_) + " after " + std::to_string(letters_from_[source]) +
         " letters with " + to_string(why));
  }

  std::string sender() { return describe(caf::actor_cast<caf::actor_addr>(current_sender()), known_); }

  static caf::error reason(const std::string& text) {
    return text == "normal" ? caf::error{} : caf::make_error(caf::sec::runtime_error, text);
  }

  void obey(const std::string& verb, std::istream& words) {
    const auto object = next_word(words);
    if (verb == "quit") return quit(reason(object));
    if (verb == "read") return read_handle(object);
    const auto other = known_.at(object);
    if (verb == "write") return write_handle(other);
    if (verb == "monitor") return monitor(other);
    if (verb == "demonitor") return demonitor(other);
    if (verb == "link") return link_to(other);
    if (verb == "unlink") return unlink_from(other);
    if (verb == "exit") return send_exit(other, reason(next_word(words)));
    send_letter(verb, other, words);
  }

  void send_letter(const std::string& verb, const caf::actor& to, std::istream& words) {
    const auto label = next_word(words), name = next_word(words), route = next_word(words);
    const auto text = label + ' ' + name + ' ' + route;
    const auto handle = name == "-" ? caf::actor{} : known_.at(name);
    std::string load(next_word<std::size_t>(words), label.back());
    if (verb == "send") return hanse::compat::send(this, to, text, handle, std::move(load));
    if (verb == "anon_send") return hanse::compat::anon_send(to, text, handle, std::move(load));
    hanse::compat::request(this, to, caf::infinite, text, handle, std::move(load))
        .then(
            [this, label](const caf::actor& returned) {
              note("answer to " + label + " from " + sender() + " with " + describe(returned.address(), known_));
            },
            [this, label](const caf::error& why) { note("answer to " + label + " is " + to_string(why)); });
  }

  void read_letter(const std::string& text, const caf::actor& handle, const std::string& load) {
    std::istringstream words{text};
    const auto label = next_word(words), name = next_word(words), route = next_word(words);
    ++letters_from_[caf::actor_cast<caf::actor_addr>(current_sender())];
    note("got " + label + " from " + sender() + " with " + describe(handle.address(), known_) + " and " +
         std::to_string(load.size()) + " bytes of hash " + std::to_string(std::hash<std::string>{}(load)));
    if (handle) known_.emplace(name, handle);
    if (const auto comma = route.find(','); comma != route.npos)
      std::ignore =
          delegate(known_.at(route.substr(0, comma)), label + ' ' + name + ' ' + route.substr(comma + 1), handle, load);
    else if (current_mailbox_element()->mid.is_request() && route == "fail")
      make_response_promise().deliver(reason(label));
    else if (current_mailbox_element()->mid.is_request())
      make_response_promise().deliver(handle);
  }

  void write_handle(caf::actor handle) {
    caf::byte_buffer bytes;
    caf::binary_serializer out{system(), bytes};
    if (!out.apply(handle)) return note("cannot write " + to_string(out.get_error()));
    std::string numbers;
    for (const auto byte : bytes) numbers += std::to_string(static_cast<int>(byte)) + ',';
    note("wrote " + numbers);
  }

  void read_handle(const std::string& numbers) {
    caf::byte_buffer bytes;
    std::istringstream list{numbers};
    for (std::string number; std::getline(list, number, ',');)
      bytes.push_back(static_cast<hanse::compat::byte_type>(std::stoi(number)));
    caf::binary_deserializer in{system(), bytes};
    caf::actor handle;
    note("read " + describe(in.apply(handle) ? handle.address() : caf::actor_addr{}, known_));
  }

  const std::string name_;
  const bool traps_exits_;
  handle_names known_;
  std::map<caf::actor_addr, std::size_t> letters_from_;
  std::set<std::pair<caf::actor_addr, std::string>> exits_;
};

/// Runs a command that opens or closes a port, and returns its result. The address `all` stands for none.
template <class Middleman>
std::string change_port(Middleman& middleman, const handle_names& known, const std::string& verb, std::istream& words) {
  const auto actor = verb.ends_with("publish") ? known.at(next_word(words)) : caf::actor{};
  const auto port = next_word<std::uint16_t>(words);
  if (verb == "unpublish") return code_of(middleman.unpublish(actor, port));
  if (verb == "close") return code_of(middleman.close(port));
  const auto address = next_word(words);
  const auto* in = address == "all" ? nullptr : address.c_str();
  const auto opened = actor ? middleman.publish(actor, port, in, true) : middleman.open(port, in, true);
  return opened ? "port " + std::to_string(*opened) : code_of(opened);
}

/// Runs one command of the process, and returns its result.
template <class Middleman>
std::string run_command(caf::actor_system& system, Middleman& middleman, handle_names& known, const std::string& verb,
                        std::istream& words) {
  if (verb == "spawn") {
    const auto name = next_word(words);
    known[name] = system.spawn<puppet_actor>(name, next_word(words) == "trapping");
    return describe(known[name].address(), {});
  }
  if (verb == "introduce") {
    const auto to = next_word(words), name = next_word(words);
    hanse::compat::anon_send(known.at(to), caf::put_atom_v, name, known.at(name));
    return "introduced";
  }
  if (verb != "connect" && verb != "remote_actor") return change_port(middleman, known, verb, words);
  const auto host = next_word(words);
  const auto port = next_word<std::uint16_t>(words);
  if (verb == "connect") {
    const auto node = middleman.connect(host, port);
    return node ? "<@" + to_string(*node) + '>' : code_of(node);
  }
  const auto found = middleman.remote_actor(host, port);
  if (!found) return code_of(found);
  auto text = describe(found->address(), known);
  known.emplace(next_word(words), *found);
  return text;
}

/// Obeys until the input ends. A line that begins with `tell` goes to an actor, and any other gets one line back.
template <class Middleman>
void play_puppet(caf::actor_system& system, Middleman& middleman) {
  handle_names known;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words{line};
    if (const auto verb = next_word(words); verb != "tell") {
      say("process " + run_command(system, middleman, known, verb, words));
    } else {
      const auto actor = known.at(next_word(words));
      std::string orders;
      std::getline(words, orders);
      hanse::compat::anon_send(actor, caf::ok_atom_v, orders);
    }
  }
}

} // namespace farm
