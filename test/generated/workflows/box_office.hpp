// The engines of workflows.cpp. Each visit at the desk is an object that locks a seat of the hall, and unlocks it
// whatever the outcome was. Both engines book what they do in their stores.
#pragma once

#include <hanse/hanse.hpp>

#include <set>

namespace box_office {

struct plan {
  std::uint64_t number = 0;
  hanse::identity hall;
  std::string seat;
  std::uint32_t timeout_ms = 0; ///< 0: the usual one
  std::uint32_t stay_ms = 0;    ///< between the lock and the unlock
  std::uint32_t luggage_bytes = 0;
  bool takes_any = false;    ///< it also asks for a standing place, and the first answer is enough
  bool is_for_ghost = false; ///< its hall does not exist

  friend bool inspect(auto& f, plan& x) {
    return f.object(x).fields(f.field("number", x.number), f.field("hall", x.hall), f.field("seat", x.seat),
                              f.field("timeout_ms", x.timeout_ms), f.field("stay_ms", x.stay_ms),
                              f.field("luggage_bytes", x.luggage_bytes), f.field("takes_any", x.takes_any),
                              f.field("is_for_ghost", x.is_for_ghost));
  }
};

} // namespace box_office

CAF_BEGIN_TYPE_ID_BLOCK(box_office_types, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(box_office_types, (box_office::plan))
CAF_ADD_ATOM(box_office_types, box_office, visit_atom)
CAF_ADD_ATOM(box_office_types, box_office, lock_atom)
CAF_ADD_ATOM(box_office_types, box_office, locked_atom)
CAF_ADD_ATOM(box_office_types, box_office, leave_atom)
CAF_ADD_ATOM(box_office_types, box_office, unlock_atom)
CAF_ADD_ATOM(box_office_types, box_office, unlocked_atom)
CAF_ADD_ATOM(box_office_types, box_office, stand_atom)
CAF_ADD_ATOM(box_office_types, box_office, store_atom)
CAF_ADD_ATOM(box_office_types, box_office, note_atom)
CAF_ADD_ATOM(box_office_types, box_office, sweep_atom)
CAF_ADD_ATOM(box_office_types, box_office, glance_atom)
CAF_ADD_ATOM(box_office_types, box_office, watch_atom)
CAF_ADD_ATOM(box_office_types, box_office, watched_atom)
CAF_ADD_ATOM(box_office_types, box_office, patrol_atom)
CAF_ADD_ATOM(box_office_types, box_office, usher_atom)
CAF_END_TYPE_ID_BLOCK(box_office_types)

namespace box_office {

using hall_actor = caf::typed_actor<
    caf::result<void>(lock_atom, std::string, std::uint64_t, caf::byte_buffer),
    caf::result<void>(unlock_atom, std::string, std::uint64_t), caf::result<void>(stand_atom),
    caf::result<void>(store_atom, std::string, std::uint32_t), caf::result<void>(note_atom, std::string, std::uint64_t),
    caf::result<void>(sweep_atom, std::string), caf::result<void>(glance_atom, std::string, std::uint64_t),
    caf::result<std::uint64_t>(watch_atom, std::string, std::uint32_t), caf::result<void>(patrol_atom, std::string),
    caf::result<void>(usher_atom, std::string, hanse::identity, std::uint64_t)>;
using desk_actor =
    caf::typed_actor<caf::result<void>(visit_atom, std::string, plan), caf::result<void>(store_atom, std::string, plan),
                     caf::result<void>(note_atom, plan), caf::result<void>(note_atom, std::string, plan),
                     caf::result<void>(usher_atom, std::string, std::uint64_t)>;

} // namespace box_office

HANSE_PROTOCOL(box_office::hall_actor, "hall/1.0")
HANSE_PROTOCOL(box_office::desk_actor, "desk/1.0")

namespace box_office {

/// What the hall and the test share, outside of the turns.
struct outside {
  std::set<std::string> broken_seats; ///< their handlers throw
  std::uint64_t lock_runs = 0, sweeps = 0;
  std::set<std::uint64_t> glances;
  bool is_closing = false; ///< patrols end
};

struct seat {
  std::uint64_t holder = 0, last_note = 0;
  caf::byte_buffer stored;
  std::uint64_t watches = 0;
  std::map<std::uint64_t, hanse::promise<std::uint64_t>> watchers; ///< by the number of their watch

  friend bool inspect(auto& f, seat& x) {
    return f.object(x).fields(f.field("holder", x.holder), f.field("last_note", x.last_note),
                              f.field("stored", x.stored), f.field("watches", x.watches),
                              f.field("watchers", x.watchers));
  }
};

class hall {
public:
  hall(hall_actor::pointer self, hanse::durable_context context, outside* world)
      : self_(self), context_(std::move(context)), world_(world) {}

  hall_actor::behavior_type make_behavior() {
    context_.hold_failed_objects();
    using object = hanse::object<seat>;
    return hanse::object_behavior<hall_actor>(
        [this](object& s, lock_atom, std::uint64_t visit, const caf::byte_buffer&) {
          ++world_->lock_runs;
          touch(s);
          if (s->holder != 0) return s.wait_in_line();
          s->holder = visit;
          book("locked/", visit);
        },
        [this](object& s, unlock_atom, std::uint64_t visit) {
          touch(s);
          if (s->holder == visit) s->holder = 0;
        },
        [](stand_atom) {}, [](object& s, store_atom, std::uint32_t size) { s->stored.resize(size); },
        [this](object& s, note_atom, std::uint64_t number) {
          touch(s);
          book(number > s->last_note ? "noted/" : "noted late/", number);
          s->last_note = number;
        },
        [this](object& s, sweep_atom) {
          touch(s);
          ++world_->sweeps;
          s.set_timer("sweep", std::chrono::seconds{2}, sweep_atom_v);
        },
        [this](object& s, glance_atom, std::uint64_t number) {
          if (s->holder != 0) return s.postpone();
          world_->glances.insert(number);
        },
        [](object& s, watch_atom, std::uint32_t delay_ms) {
          const auto number = ++s->watches;
          s->watchers[number] = s.answer_later<std::uint64_t>();
          s.set_timer(std::to_string(number), std::chrono::milliseconds{delay_ms}, watched_atom_v, number);
        },
        [](object& s, watched_atom, std::uint64_t number) {
          s->watchers.at(number).send(number);
          s->watchers.erase(number);
        },
        [this](object& s, usher_atom, const hanse::identity& desk, std::uint64_t number) {
          hanse::compat::send(self_, context_.remote<desk_actor>(desk, {.reliable = true}), usher_atom_v,
                              std::string{s.key()}, number);
        },
        [this](object& s, patrol_atom) {
          if (s->holder == 0) patrol(s);
          s->holder = 1;
        },
        [this](object& s, patrol_atom, const hanse::expected<std::uint64_t>&) {
          if (world_->is_closing) return s.done();
          patrol(s);
        });
  }

private:
  /// A patrol is always in a conversation.
  void patrol(hanse::object<seat>& s) const {
    s.ask<hall_actor>(context_.self(), watch_atom_v, "tower", std::uint32_t{3000}).then(patrol_atom_v);
  }

  void touch(const hanse::object<seat>& s) const {
    if (world_->broken_seats.contains(s.key())) throw std::runtime_error{"the seat is broken"};
  }

  void book(const char* column, std::uint64_t number) const {
    const auto key = hanse::numbered_key(column, number);
    context_.store().put(key, context_.store().get<std::int64_t>(key, 0) + 1);
  }

  hall_actor::pointer self_;
  hanse::durable_context context_;
  outside* world_;
};

class desk {
public:
  desk(desk_actor::pointer self, hanse::durable_context context) : self_(self), context_(std::move(context)) {}

  desk_actor::behavior_type make_behavior() {
    using object = hanse::object<plan>;
    using outcomes = std::vector<hanse::expected<hanse::unit>>;
    return hanse::object_behavior<desk_actor>(
        [this](object& v, visit_atom, const plan& p) {
          begin(v, p);
          auto asked = v.ask<hall_actor>(p.hall, lock_atom_v, p.seat, p.number, caf::byte_buffer(p.luggage_bytes));
          if (p.takes_any) asked = v.enough(1, std::move(asked), v.ask<hall_actor>(p.hall, stand_atom_v));
          if (p.timeout_ms != 0) asked = std::move(asked).within(std::chrono::milliseconds{p.timeout_ms});
          std::move(asked).then(locked_atom_v);
        },
        [this](object& v, store_atom, const plan& p) {
          begin(v, p);
          v.ask<hall_actor>(p.hall, store_atom_v, p.seat, p.luggage_bytes).then(locked_atom_v);
        },
        [this](object& v, locked_atom, const outcomes& heard) {
          const auto code = static_cast<std::int64_t>(heard.front().code());
          context_.store().put(hanse::numbered_key("outcome/", v->number), code);
          if (v->is_for_ghost) return v.done();
          v.set_timer("stay", std::chrono::milliseconds{heard.front() ? v->stay_ms : 0}, leave_atom_v);
        },
        [](object& v, leave_atom) {
          v.ask<hall_actor>(v->hall, unlock_atom_v, v->seat, v->number).then(unlocked_atom_v);
        },
        [](object& v, unlocked_atom, const hanse::expected<hanse::unit>& unlocked) {
          if (unlocked) return v.done();
          v.set_timer("stay", std::chrono::seconds{1}, leave_atom_v);
        },
        [this](object& v, note_atom, const plan& p) {
          if (!book_note(p)) return;
          v.enough(1, v.ask<hall_actor>(p.hall, note_atom_v, p.seat, p.number), v.ask<hall_actor>(p.hall, stand_atom_v))
              .then(stand_atom_v);
        },
        [](object& v, stand_atom, const outcomes&) { v.done(); },
        [this](usher_atom, const std::string& usher, std::uint64_t number) {
          if (number < context_.store().get<std::uint64_t>(usher, 0))
            context_.store().put("ushered late", std::int64_t{1});
          context_.store().put(usher, number);
        },
        [this](note_atom, const plan& p) {
          if (!book_note(p)) return;
          hanse::compat::send(self_, context_.remote<hall_actor>(p.hall, {.reliable = true}), note_atom_v, p.seat,
                              p.number);
        });
  }

private:
  /// Returns false if the desk has already sent a note with a higher number.
  bool book_note(const plan& p) const {
    if (p.number < context_.store().get<std::uint64_t>("last note", 0)) return false;
    context_.store().put(hanse::numbered_key("sent/", p.number), std::int64_t{1});
    context_.store().put("last note", p.number);
    return true;
  }

  void begin(hanse::object<plan>& v, const plan& p) const {
    *v = p;
    context_.store().put(hanse::numbered_key("begun/", p.number), std::int64_t{1});
  }

  desk_actor::pointer self_;
  hanse::durable_context context_;
};

} // namespace box_office
