// What engines' authors get wrong. mistakes.sh compiles this file once for each "MISTAKE ==" and wants the texts behind
// it, which "…" separates, in the one error that there is. CAF's own errors may be followed by others. After
// "HERE: ", the error must be at a line of this file. Without a mistake it compiles.
#include "hanse/actors/durable.hpp"

struct plain {
  int number = 0;
};
struct silent { // has no inspect
  int number = 0;
};
template <class Inspector>
bool inspect(Inspector& f, plain& x) {
  return f.object(x).fields(f.field("number", x.number));
}

CAF_BEGIN_TYPE_ID_BLOCK(mistakes, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(mistakes, (plain))
CAF_ADD_TYPE_ID(mistakes, (silent))
CAF_ADD_ATOM(mistakes, mistakes, do_atom)
CAF_END_TYPE_ID_BLOCK(mistakes)

using good_actor = caf::typed_actor<caf::result<plain>(mistakes::do_atom, plain, std::string)>;
using larger_actor = good_actor::extend<caf::result<void>(caf::put_atom, double)>;
inline constexpr auto do_it = [](mistakes::do_atom, plain x, const std::string&) { return x; };

struct bank {
  static constexpr auto protocol = "bank/1.0";
  bool charge(std::int64_t amount);
  HANSE_METHODS(charge)
};

#if MISTAKE == 0
HANSE_PROTOCOL(good_actor, "good/1.0")
good_actor use(hanse::node& n) {
  return n.remote<good_actor>(n.id());
}
larger_actor::behavior_type make_behavior() {
  return {do_it, [](caf::put_atom, double) {}};
}
#elif MISTAKE == 1  // this interface has no protocol: write HANSE_PROTOCOL
good_actor use(hanse::node& n) {
  return n.remote<good_actor>(n.id());
}
#elif MISTAKE == 2  // a protocol is named like
HANSE_PROTOCOL(good_actor, "Good 1")
#elif MISTAKE == 3  // an engine is a caf::typed_actor
HANSE_PROTOCOL(caf::actor, "any/1.0")
#elif MISTAKE == 4  // a type in this interface has no type id … has_type_id_v<unknown>
struct unknown {};
using vague_actor = caf::typed_actor<caf::result<void>(mistakes::do_atom, unknown)>;
HANSE_PROTOCOL(vague_actor, "vague/1.0")
#elif MISTAKE == 5  // a type in this interface has no inspect() … has_inspect_v<silent>
using silent_actor = caf::typed_actor<caf::result<void>(mistakes::do_atom, silent)>;
HANSE_PROTOCOL(silent_actor, "silent/1.0")
#elif MISTAKE == 6  // CAF: type_list<caf::result<void>(caf::put_atom, double)>
larger_actor::behavior_type make_behavior() {
  return {do_it};
}
#elif MISTAKE == 7  // CAF: unexpected handler at index 1 … static_error_printer … (caf::put_atom, float)>
larger_actor::behavior_type make_behavior() {
  return {do_it, [](caf::put_atom, float) {}};
}
#elif MISTAKE == 8  // HERE: call … charge
void use(const hanse::remote<bank>& handle) {
  handle.charge("much").send();
}
#elif MISTAKE == 9  // HERE: one of these fields cannot be sent
struct parcel {
  std::vector<std::FILE*> files;
  HANSE_FIELDS(files)
};
struct post {
  static constexpr auto protocol = "post/1.0";
  void send(parcel) {}
  HANSE_METHODS(send)
};
auto use(hanse::node& n) {
  return n.spawn_engine<post>({});
}
#elif MISTAKE == 10 // HERE: an argument or a result of one of these methods cannot be sent
struct post {
  static constexpr auto protocol = "post/1.0";
  void send(std::vector<silent>) {}
  HANSE_METHODS(send)
};
auto use(hanse::node& n) {
  return n.spawn_engine<post>({});
}
#elif MISTAKE == 11 // HERE: charge … lazy_bank
struct lazy_bank {};
auto use(hanse::node& n) {
  return n.spawn_engine<bank, lazy_bank>({});
}
#elif MISTAKE == 12 // HERE: refund
void use(const hanse::remote<bank>& handle) {
  handle.refund(1).send();
}
#elif MISTAKE == 13 // HERE: no constructor of this class takes these arguments
struct rich_bank {
  rich_bank(hanse::engine_context, std::int64_t funds);
  bool charge(std::int64_t amount);
};
auto use(hanse::node& n) {
  return n.spawn_engine<bank, rich_bank>({});
}
#elif MISTAKE == 14 // HERE: cannot be a coroutine … workflow
struct durable_bank {
  hanse::task<bool> charge(std::int64_t amount);
  hanse::durable_context context;
};
auto use(hanse::node& n) {
  return n.spawn_engine<bank, durable_bank>({});
}
#elif MISTAKE == 15 // other parameters or another result than in the interface
struct odd_bank {
  bool charge(double) { return true; }
};
auto use(hanse::node& n) {
  return n.spawn_engine<bank, odd_bank>({});
}
#elif MISTAKE == 16 // a member that its HANSE_FIELDS lacks
struct lot {
  std::string product;
  std::optional<int> count;
  HANSE_FIELDS(product)
};
auto use() {
  return hanse::encode_body(lot{});
}
#elif MISTAKE == 17 // this class needs a public protocol
struct post {
  void send() {}
  HANSE_METHODS(send)
};
auto use(hanse::node& n) {
  return n.spawn_engine<post>({});
}
#elif MISTAKE == 18 // this class does not list its methods
struct post {
  static constexpr auto protocol = "post/1.0";
  void send() {}
};
auto use(hanse::node& n) {
  return n.spawn_engine<post>({});
}
#elif MISTAKE == 19 // HERE: sned
struct post {
  static constexpr auto protocol = "post/1.0";
  void send() {}
  HANSE_METHODS(sned)
};
auto use(hanse::node& n) {
  return n.spawn_engine<post>({});
}
#elif MISTAKE == 20 // HERE: return_value
hanse::task<bool> pay(hanse::remote<bank> handle) {
  co_return co_await handle.charge(1); // this would be true for any answer
}
#endif
