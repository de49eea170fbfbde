// See internal/children.hpp.
#include "hanse/actors/durable/internal/children.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

#include <caf/system_messages.hpp>

#include <format>

namespace hanse::internal {
namespace {

/// Ends an engine when it is destroyed, unless the engine's parent has committed.
class uncommitted_child {
public:
  uncommitted_child(const std::shared_ptr<node_core>& core, const identity& id, caf::strong_actor_ptr actor,
                    std::shared_ptr<durable_engine> durable)
      : core_(core), id_(id), actor_(std::move(actor)), durable_(std::move(durable)) {}
  uncommitted_child(const uncommitted_child&) = delete;
  uncommitted_child& operator=(const uncommitted_child&) = delete;

  ~uncommitted_child() {
    if (!actor_) return;
    if (const auto core = core_.lock()) {
      compat::anon_send(core->router, remove_engine_atom_v, id_,
                        error{errc::engine_down, "the turn that spawned it was undone"});
      core->forget_local(id_, actor_);
    }
    if (durable_)
      durable_->machine()->close();
    else
      compat::deliver(actor_, nullptr, caf::make_message_id(),
                      caf::make_message(caf::exit_msg{actor_->address(), closed_reason()}), nullptr);
  }

  void keep() {
    actor_ = nullptr;
    if (durable_) durable_->machine()->start();
  }

private:
  const std::weak_ptr<node_core> core_;
  const identity id_;
  caf::strong_actor_ptr actor_;
  const std::shared_ptr<durable_engine> durable_;
};

/// Reads the names of an engine's children. It leaves as much space for new names, so that reading is rare.
expected<unit> read_child_names(const turn_rows& rows, durable_engine::actor_notes& notes) {
  HANSE_TRY(const auto stored, rows.scan(row_key(row_kind::child)));
  notes.children.clear();
  for (const auto& [key, value] : stored) {
    HANSE_TRY(const auto id, identity::decode_unchecked(as_byte_view(key).subspan(1)));
    HANSE_TRY(auto row, decode_child_row(value));
    notes.children.emplace(std::move(row.name), id);
  }
  notes.children_max = 2 * notes.children.size() + 1;
  return ok();
}

/// Returns the key of the child with this name, or none. An erased child has given up its name.
expected<std::optional<key_pair>> find_child(const turn_machine& machine, durable_engine::actor_notes& notes,
                                             const std::string& name) {
  HANSE_TRY(const auto* rows, machine.rows());
  if (notes.children.size() >= notes.children_max) HANSE_CHECK(read_child_names(*rows, notes));
  std::optional<key_pair> found;
  for (auto [i, end] = notes.children.equal_range(name); i != end; ++i) {
    const auto& id = i->second;
    HANSE_TRY(const auto row, machine.child(id));
    if (!row || row->is_erased) continue;
    if (found || !row->key || rows->turn.contains(child_key(id)))
      return error{errc::already_exists,
                   std::format("another durable child, {}, is called \"{}\", too; give each child a name or a key of "
                               "its own, or erase that one with erase_child",
                               to_string(id), name)};
    found = row->key;
  }
  return found;
}

} // namespace

expected<key_pair> key_of_child_called(durable_engine& turn, const node_core& core, const std::string& name) {
  HANSE_TRY(auto key, find_child(*turn.machine(), turn.notes, name));
  if (!key) {
    key = key_pair::generate(core.services->random());
    turn.notes.children.emplace(name, key->identity()); // `adopt_child` stores the key
  }
  return *std::move(key);
}

void adopt_child(durable_engine& turn, const std::shared_ptr<node_core>& core, const identity& id,
                 std::string_view name, const caf::strong_actor_ptr& actor,
                 const std::shared_ptr<durable_engine>& durable) {
  const auto child = std::make_shared<uncommitted_child>(core, id, actor, durable); // it must not end under the lock
  const auto machine = turn.machine();
  if (const auto noted = durable ? machine->put_child(id, {std::string{name}, durable->key}) : ok(); !noted)
    machine->spoil(noted.error());
  machine->defer([child] { child->keep(); });
}

expected<bool> is_running_child(durable_engine& turn, const node_core& core, const identity& child) {
  HANSE_TRY(const auto row, turn.machine()->child(child));
  if (row && row->is_erased)
    return error{errc::already_exists, "the child " + to_short_string(child) + " is being erased; take a new key"};
  const bool was_spawned = row && turn.machine()->is_starting();
  const auto engine = was_spawned ? core.durable->find(child) : nullptr;
  return engine && !engine->state().is_closed && !engine->state().is_ending;
}

} // namespace hanse::internal
