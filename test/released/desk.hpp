// The engine type "desk" of diary_plugin.cpp, whose objects store a row of every kind. It is a program of release 0.5,
// so it stays as it is.
#pragma once

#include <hanse/actors/objects.hpp>
#include <hanse/hanse.hpp>

namespace diaries {

using desk_actor = caf::typed_actor<caf::result<void>(caf::close_atom, std::string key),
                                    caf::result<void>(caf::open_atom, std::string key),
                                    caf::result<std::string>(caf::put_atom, std::string key, std::string text),
                                    caf::result<std::string>(caf::forward_atom, std::string key, std::string text),
                                    caf::result<std::string>(caf::get_atom, std::string key)>;

} // namespace diaries

HANSE_PROTOCOL(diaries::desk_actor, "desk/1.0")

namespace diaries {

struct drawer {
  bool is_closed = false;
  std::string papers;
  hanse::promise<std::string> caller;

  template <class Inspector>
  friend bool inspect(Inspector& f, drawer& x) {
    return f.object(x).fields(f.field("is_closed", x.is_closed), f.field("papers", x.papers),
                              f.field("caller", x.caller));
  }
};

/// A closed drawer postpones its papers, and rings after half an hour. The drawer "top" forwards a paper to "middle",
/// which promises an answer and puts the paper into "bottom".
class desk {
public:
  desk(desk_actor::pointer, const hanse::durable_context& context) : self_(context.self()) {}

  desk_actor::behavior_type make_behavior() const {
    using object = hanse::object<drawer>;
    return hanse::object_behavior<desk_actor>(
        [](object& o, caf::close_atom) {
          o->is_closed = true;
          o.set_timer("bell", std::chrono::minutes{30}, caf::tick_atom_v);
        },
        [](object& o, caf::tick_atom) { o->papers += "ring;"; },
        [](object& o, caf::open_atom) { o->is_closed = false; },
        [](object& o, caf::put_atom, const std::string& text) {
          if (o->is_closed)
            o.postpone();
          else
            o->papers += text + ';';
          return o->papers;
        },
        [self = self_](object& o, caf::forward_atom, const std::string& text) {
          o->caller = o.answer_later<std::string>();
          if (o.key() == "top")
            return o.ask<desk_actor>(self, caf::forward_atom_v, "middle", text).then(caf::ok_atom_v);
          o.ask<desk_actor>(self, caf::put_atom_v, "bottom", text).then(caf::ok_atom_v);
        },
        [](object& o, caf::ok_atom, const hanse::expected<std::string>& papers) {
          o->papers = "heard " + (papers ? *papers : to_string(papers.error()));
          o->caller.send(o->papers);
        },
        [](object& o, caf::get_atom) { return o->papers; });
  }

private:
  hanse::identity self_;
};

} // namespace diaries
