// See internal/children.hpp. The steps wait for commits, so each one starts the next. If a step fails or the node
// stops, the parent's row stays, and the parent's next start begins again.
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t child_rows_per_commit = 256;

class ended_child {
public:
  using step = std::function<void()>;

  /// `ancestors` ends with the child's parent.
  ended_child(std::weak_ptr<node_core> core, std::vector<identity> ancestors, const identity& id, child_row row)
      : core_(std::move(core)), ancestors_(std::move(ancestors)), id_(id), row_(std::move(row)) {}

  /// Returns the children of the last of `ancestors`, but none that is its own ancestor.
  static expected<std::vector<ended_child>> all_of(const std::shared_ptr<node_core>& core,
                                                   const std::vector<identity>& ancestors, std::size_t limit) {
    HANSE_TRY(auto disk, core->durable->disk());
    HANSE_TRY(const auto rows, rows_of(std::move(disk), ancestors.back()).scan(row_key(row_kind::child), {}, limit));
    std::vector<ended_child> children;
    for (const auto& [key, value] : rows) {
      HANSE_TRY(const auto id, identity::decode_unchecked(as_byte_view(key).subspan(1)));
      HANSE_TRY(auto row, decode_child_row(value));
      if (std::ranges::count(ancestors, id) == 0) children.emplace_back(core, ancestors, id, std::move(row));
    }
    return children;
  }

  /// Goes on with what a crash has interrupted, for a child that nobody has spawned again.
  void resume() const {
    if (row_.is_erased) return erase([] {});
    attempt([this](const std::shared_ptr<node_core>& core) -> expected<unit> {
      if (core->durable->is_open(id_)) return ok();
      HANSE_TRY(const auto children, all_of(core, lineage(), SIZE_MAX));
      for (const auto& child : children) child.resume();
      return deliver_last_messages(core, [] {});
    });
  }

  void erase(const step& then) const {
    attempt([&](const std::shared_ptr<node_core>& core) {
      return deliver_last_messages(core, [self = *this, then] { self.erase_rows(then); });
    });
  }

private:
  std::vector<identity> lineage() const {
    auto all = ancestors_;
    all.push_back(id_);
    return all;
  }

  void attempt(const std::function<expected<unit>(const std::shared_ptr<node_core>&)>& work) const {
    const auto core = core_.lock();
    const auto done = core ? work(core) : ok();
    if (!done && done.code() != errc::cancelled)
      core->services->log(log_level::warning, "child_left_behind",
                          {{"engine", to_string(id_)}, {"reason", to_string(done.error())}});
  }

  static void write(const node_core& core, std::vector<record> records, const step& then) {
    core.durable->write(core, std::move(records), [then](const error& why) {
      if (why.code == errc::none) then();
    });
  }

  /// Ends the child if it runs, and calls `then` when all that it has committed is delivered or a dead letter.
  expected<unit> deliver_last_messages(const std::shared_ptr<node_core>& core, const step& then) const {
    auto engine = core->durable->find(id_);
    if (engine && engine->state().is_closed && !engine->state().is_idle) { // its last commit is under way
      write(*core, {}, [self = *this, then] {
        self.attempt([&](const auto& alive) { return self.deliver_last_messages(alive, then); });
      });
      return ok();
    }
    if (!engine || engine->state().is_closed) {
      HANSE_TRY(auto disk, core->durable->disk());
      HANSE_TRY(const auto unsent, rows_of(std::move(disk), id_).scan(row_key(row_kind::unsent), {}, 1));
      if (unsent.empty()) {
        then();
        return ok();
      }
      HANSE_TRY(engine, host_without_actor(core));
    }
    engine->machine()->finish([weak = std::weak_ptr{engine}, then] {
      if (const auto ended = weak.lock(); ended && ended->state().has_delivered) then();
    });
    return ok();
  }

  expected<std::shared_ptr<durable_engine>> host_without_actor(const std::shared_ptr<node_core>& core) const {
    if (!row_.key) return error{errc::not_found, "it has undelivered messages; spawn it again to send them"};
    HANSE_TRY(auto engine, durable_engine::open(core, {.name = row_.name, .key = row_.key}));
    engine_entry entry;
    entry.id = id_;
    entry.key = row_.key;
    entry.gateway = make_gateway(*core, nullptr, {}, id_, {.durable = engine});
    entry.reads_call_headers = true;
    engine->describe(entry);
    compat::anon_send(core->router, add_engine_atom_v, std::move(entry));
    return engine;
  }

  /// Erases the child's descendants, then its own rows, and then the row that its parent has of it.
  void erase_rows(const step& then) const {
    attempt([&](const std::shared_ptr<node_core>& core) -> expected<unit> {
      const auto again = [self = *this, then] { self.erase_rows(then); };
      HANSE_TRY(const auto weak, core->durable->disk());
      const auto disk = weak.lock();
      if (!disk) return errc::cancelled;
      for (const auto& [kind, what] :
           {std::pair{row_kind::dead_letter, "dead letters"}, std::pair{row_kind::skipped, "skipped messages"},
            std::pair{row_kind::object, "objects that are not done"}}) {
        HANSE_TRY(const auto open_work, rows_of(disk, id_).scan(row_key(kind), {}, 1));
        if (!open_work.empty())
          return error{errc::permission_denied, std::string{"it is not erased, because it has "} + what +
                                                    "; to give these up, run `hanse engine delete`"};
      }
      HANSE_TRY(const auto children, all_of(core, lineage(), ancestors_.size() + 2));
      if (!children.empty()) {
        children.front().erase(again);
        return ok();
      }
      HANSE_TRY(auto rows, disk->scan_keys(state_table, record_key_of(id_, {}), record_key_of(id_, "\xff"),
                                           child_rows_per_commit));
      for (auto& row : rows) row.value.clear();
      if (rows.empty())
        write(*core, {record_of_row(ancestors_.back(), child_key(id_), {})}, then);
      else
        write(*core, std::move(rows), again);
      return ok();
    });
  }

  std::weak_ptr<node_core> core_;
  std::vector<identity> ancestors_;
  identity id_;
  child_row row_;
};

} // namespace

void resume_ended_children(const std::weak_ptr<node_core>& weak, const identity& parent) {
  const auto core = weak.lock();
  if (!core) return;
  const auto children = ended_child::all_of(core, {parent}, SIZE_MAX);
  if (!children && children.code() != errc::cancelled)
    core->services->log(log_level::warning, "child_left_behind",
                        {{"engine", to_string(parent)}, {"reason", to_string(children.error())}});
  if (!children) return;
  for (const auto& child : *children) child.resume();
}

expected<unit> erase_child(durable_engine& turn, const std::weak_ptr<node_core>& core, const identity& parent,
                           const identity& child) {
  const auto machine = turn.machine();
  HANSE_TRY(auto row, machine->child(child));
  if (!row) return error{errc::not_found, to_short_string(child) + " is no durable child of this engine"};
  row->is_erased = true;
  machine->defer([ended = ended_child{core, {parent}, child, *row}] { ended.erase([] {}); });
  return machine->put_child(child, *row);
}

} // namespace hanse::internal
