// Opens ports and connects to them, by commands on standard input. Each command prints one line. harbour.py starts it.
#include <hanse/actors/caf_module.hpp>

#include <caf/event_based_actor.hpp>
#include <caf/message_builder.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/thread_hook.hpp>

#include <iostream>
#include <sstream>

namespace {

std::atomic<int> hooked_threads{0};
thread_local bool is_hooked = false;

class counting_hook : public caf::thread_hook {
public:
  void init(caf::actor_system&) override {}
#if __has_include(<caf/thread_owner.hpp>)
  void thread_started(caf::thread_owner) override{
#else
  void thread_started() override {
#endif
      is_hooked = true;
  ++hooked_threads;
} void thread_terminates() override {
  --hooked_threads;
}
}; // namespace

} // namespace

struct cargo {
  std::vector<std::int16_t> numbers;
  caf::message nested;
  bool was_read_in_hooked_thread = false;

  template <class Inspector>
  friend bool inspect(Inspector& f, cargo& x) {
    if constexpr (Inspector::is_loading) x.was_read_in_hooked_thread = is_hooked;
    return f.object(x).fields(f.field("numbers", x.numbers), f.field("nested", x.nested));
  }
};

CAF_BEGIN_TYPE_ID_BLOCK(harbour, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(harbour, (cargo))
CAF_END_TYPE_ID_BLOCK(harbour)

namespace {

using namespace std::chrono_literals;
namespace compat = hanse::compat;

caf::behavior pier(caf::event_based_actor* self, const std::string& name) {
  return {[name](caf::get_atom) { return name; },
          [](const cargo& x) { return std::to_string(x.numbers.size() + x.nested.size()); },
          [](caf::ping_atom, const cargo& x) { return std::string{x.was_read_in_hooked_thread ? "yes" : "no"}; },
          [](caf::close_atom, std::uint64_t size) -> caf::result<void> {
            return caf::make_error(caf::sec::runtime_error, std::string(size, 'x'));
          },
          [self, name](caf::spawn_atom, std::uint64_t count) {
            std::vector<caf::actor> children(count);
            for (auto& child : children) child = self->spawn<caf::linked>(pier, name);
            return children;
          }};
}

template <class T>
std::string text_of(const caf::expected<T>& result) {
  return result ? "ok" : to_string(result.error());
}

class harbour {
public:
  explicit harbour(caf::actor_system& system) : system_(system), self_(system) {}
  ~harbour() {
    for (const auto& [name, actor] : piers_) self_->send_exit(actor, caf::exit_reason::user_shutdown);
  }
  harbour(const harbour&) = delete;
  harbour& operator=(const harbour&) = delete;

  /// A command is VERB NUMBER [ACTOR [ADDRESS]].
  std::string run(const std::string& line) {
    std::string verb, name, address;
    std::uint64_t number = 0;
    std::istringstream{line} >> verb >> number >> name >> address;
    const auto port = static_cast<std::uint16_t>(number);
    const auto* in = address.empty() ? nullptr : address.c_str();
    if (verb == "publish") return text_of(hanse_io::publish(pier_named(name), port, in));
    if (verb == "unpublish") return text_of(hanse_io::unpublish(pier_named(name), port));
    if (verb == "open") return text_of(hanse_io::open(system_, port));
    if (verb == "close") return text_of(hanse_io::close(system_, port));
    if (verb == "connect") return text_of(hanse_io::connect(system_, "127.0.0.1", port));
    if (verb == "visit") return visit(port);
    if (verb == "dial") return dial(port);
    if (verb == "reach") return reach(port);
    if (verb == "numbers") return ask(far_, cargo{std::vector<std::int16_t>(number), {}});
    if (verb == "post") return post(number);
    if (verb == "types") return ask(far_, cargo{{}, message_of_size(number)});
    if (verb == "hooked") return ask(far_, caf::ping_atom_v, cargo{});
    if (verb == "fail") return ask(far_, caf::close_atom_v, number);
    if (verb == "handles") return count_handles(number);
    return "unknown command";
  }

private:
  static caf::message message_of_size(std::uint64_t size) {
    caf::message_builder all;
    for (std::uint64_t i = 0; i < size; ++i) all.append(true);
    return all.to_message();
  }

  caf::actor pier_named(const std::string& name) {
    auto& actor = piers_[name];
    if (!actor) actor = system_.spawn(pier, name);
    return actor;
  }

  template <class... Ts>
  std::string ask(const caf::actor& receiver, Ts&&... xs) {
    std::string text;
    compat::request(self_.ptr(), receiver, 300s, std::forward<Ts>(xs)...)
        .receive([&text](const std::string& x) { text = x; },
                 [&text](const caf::error& why) { text = to_string(why); });
    return text;
  }

  /// Returns the name of the actor at that port.
  std::string visit(std::uint16_t port) {
    const auto found = hanse_io::remote_actor(system_, "127.0.0.1", port);
    if (found) far_ = *found;
    return found ? ask(far_, caf::get_atom_v) : text_of(found);
  }

  std::string post(std::uint64_t count) {
    compat::anon_send(far_, cargo{std::vector<std::int16_t>(count, 1000), {}});
    return "ok";
  }

  std::string dial(std::uint16_t port) {
    compat::anon_send(hanse::middleman(system_).actor_handle(), caf::connect_atom_v, std::string{"127.0.0.1"}, port);
    return "ok";
  }

  /// Like `visit`, through the middleman's actor, which has another request for that port already.
  std::string reach(std::uint16_t port) {
    dial(port);
    std::string failure;
    compat::request(self_.ptr(), hanse::middleman(system_).actor_handle(), 10s, caf::connect_atom_v,
                    std::string{"127.0.0.1"}, port)
        .receive([this](const caf::node_id&, const caf::strong_actor_ptr& actor,
                        const std::set<std::string>&) { far_ = caf::actor_cast<caf::actor>(actor); },
                 [&failure](const caf::error& why) { failure = to_string(why); });
    return failure.empty() ? ask(far_, caf::get_atom_v) : failure;
  }

  /// Fetches so many handles, and returns how many of them are up after their node has heard that they are held.
  std::string count_handles(std::uint64_t count) {
    std::vector<caf::actor> children;
    compat::request(self_.ptr(), far_, 300s, caf::spawn_atom_v, count)
        .receive([&children](std::vector<caf::actor>& all) { children = std::move(all); }, [](const caf::error&) {});
    const auto name = ask(far_, caf::get_atom_v);
    const auto is_up = [](const caf::actor& child) { return !child->getf(caf::abstract_actor::is_terminated_flag); };
    if (children.empty() || ask(children.back(), caf::get_atom_v) != name) return "the last handle does not work";
    return std::to_string(std::ranges::count_if(children, is_up));
  }

  caf::actor_system& system_;
  caf::scoped_actor self_;
  std::map<std::string, caf::actor> piers_;
  caf::actor far_;
};

} // namespace

int main(int argc, char** argv) {
  caf::init_global_meta_objects<caf::id_block::harbour>();
  hanse::init_global_meta_objects();
  caf::actor_system_config config;
  config.load<hanse::remoting>();
  config.add_thread_hook<counting_hook>();
  if (config.parse(argc, argv)) return 1;
  {
    caf::actor_system system{config};
    harbour commands{system};
    for (std::string line; std::getline(std::cin, line);) std::cout << commands.run(line) << '\n' << std::flush;
  }
  return hooked_threads == 0 ? 0 : 2;
}
