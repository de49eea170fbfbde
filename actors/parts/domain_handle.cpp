// The operations of a domain's handle. domain_opening.cpp makes the handle.
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/actors/domains/internal/value_batch.hpp"
#include "hanse/actors/durable/internal/turn_orders.hpp"
#include "hanse/actors/parts/internal/content_files.hpp"
#include "hanse/actors/parts/internal/leaving.hpp"
#include "hanse/domains/content/folder_stream.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"

namespace hanse {

using internal::finish;
using internal::operation;
using internal::perform;

namespace {

constexpr std::uint32_t write_wait_ms = 35'000;  ///< a little longer than a restarted node waits for other members
constexpr std::uint32_t watch_round_ms = 60'000; ///< a watch that was cancelled is forgotten after this time
constexpr std::uint32_t newcomer_ms = 1'000; ///< how long members may not serve this node because it has just joined

template <class Mode>
auto write_domain_value(const Mode& mode, const internal::domain_state& state, value_change change) {
  if constexpr (std::is_same_v<Mode, non_blocking>)
    if (auto* turn = internal::current_turn())
      return internal::order_in_turn(
          *turn, mode.self.lock(), state.id, internal::value_write_protocol(),
          shared_bytes{internal::encode_value_write({state.id, std::move(change.key), std::move(change.value)})});
  return perform<unit>(mode, state.parts,
                       [domain = state.id, change = std::move(change)](const operation& op, const finish<unit>& done) {
                         op.ask<void>(op.actors().domains,
                                      std::tuple{write_value_atom_v, domain, change, write_wait_ms},
                                      [done] { done({}); });
                       });
}

/// Continues with the domain in which a handle goes on: the successor that has inherited, or else its own.
void in_present_domain(const operation& op, const identity& domain, const finish<identity>& then) {
  op.ask<identity>(op.actors().domains, std::tuple{resolve_atom_v, domain}, [=](const identity& present) {
    if (present == domain) return then(domain);
    internal::await_members(op, present, 1, operation_timeout_ms, [then, present] { then(present); });
  });
}

/// Returns an operation that calls `again` for up to `timeout_ms` instead of failing with `not_found`.
operation unless_missing(const operation& op, std::uint32_t timeout_ms, errc at_last, std::function<void()> again) {
  auto patient = op;
  patient.fail = [op, timeout_ms, at_last, again = std::move(again)](const error& why) {
    if (why.code != errc::not_found) return op.fail(why);
    op.retry(timeout_ms, {at_last, why.detail}, again);
  };
  return patient;
}

void poll_value(const operation& op, const identity& domain, const std::string& key, std::uint32_t timeout_ms,
                const finish<std::string>& done) {
  unless_missing(op, timeout_ms, errc::timed_out, [=] {
    poll_value(op, domain, key, timeout_ms, done);
  }).ask<std::string>(op.actors().domains, std::tuple{get_value_atom_v, domain, key}, done);
}

void collect_keys(const operation& op, key_query query, const std::shared_ptr<std::vector<std::string>>& all,
                  const finish<std::vector<std::string>>& done) {
  if (!all->empty()) query.after = all->back();
  op.ask<key_page>(op.actors().domains, std::tuple{list_keys_atom_v, query}, [=](key_page& page) {
    std::ranges::move(page.keys, std::back_inserter(*all));
    if (page.more) return collect_keys(op, query, all, done);
    done(std::move(*all));
  });
}

struct value_watch {
  std::shared_ptr<internal::part_owner> parts;
  change_query query;
  caf::weak_actor_ptr reader;
  caf::actor own_reader; ///< keeps the reader alive if it exists only for this watch
  std::function<void(const value_change&)> tell;
  std::atomic<bool> is_cancelled = false;
};

/// Asks for more changes only when the reader has handled the earlier ones, so nothing piles up for a slow reader.
void continue_watch(const std::shared_ptr<value_watch>& watch) {
  const auto failed = [services = watch->parts->core().services](const error& why) {
    if (why.code != errc::cancelled) services->log(log_level::warning, "watch_ended", {{"reason", to_string(why)}});
  };
  internal::begin_operation(watch->parts, failed, [watch](const operation& op) {
    op.ask<change_page>(op.actors().domains, std::tuple{watch_values_atom_v, watch->query}, [watch](change_page& page) {
      const auto reader = watch->reader.lock();
      if (!reader) return;
      watch->query.since = page.next;
      internal::run_in(reader, [watch, changes = std::move(page.changes)] {
        for (const auto& change : changes)
          if (!watch->is_cancelled) watch->tell(change);
        if (!watch->is_cancelled) continue_watch(watch);
      });
    });
  });
}

put_request request_of(const identity& domain, const put_options& options) {
  return {domain, options.is_private, options.lease_ms, options.replicas, options.is_shared};
}

void fetch_whole(const operation& op, const get_request& request, bool is_raw, const finish<bytes>& done) {
  unless_missing(op, newcomer_ms, errc::not_found, [=] {
    fetch_whole(op, request, is_raw, done);
  }).ask<std::vector<bytes>>(op.actors().blocks, std::tuple{load_atom_v, request}, [=](std::vector<bytes>& whole) {
    if (!is_raw && begins_like_manifest(whole.at(0))) return op.fail(content_is_folder());
    done(std::move(whole.at(0)));
  });
}

/// A node that has just joined may not know the member that has the content yet.
expected<unit> retry_as_newcomer(const node_core& core, const std::function<expected<unit>()>& get) {
  const auto until = core.services->now_ms() + newcomer_ms;
  for (;;) {
    auto got = get();
    if (got.code() != errc::not_found || core.services->now_ms() >= until) return got;
    (void)core.changes->wait(*core.services, newcomer_ms / 10, [] { return false; });
  }
}

template <class T>
using block_work = std::function<expected<T>(node_blocks&, const identity& present_domain)>;

/// Lets `work` wait for the disk and the blocks: in the caller's thread, or for an actor in a new one.
template <class T>
expected<T> with_blocks(const blocking& mode, const std::shared_ptr<internal::part_owner>& parts,
                        const identity& domain, const block_work<T>& work) {
  const auto find_present = [domain](const operation& op, const finish<identity>& done) {
    in_present_domain(op, domain, done);
  };
  HANSE_TRY(const auto present, perform<identity>(mode, parts, find_present));
  const auto blocks = parts->blocks();
  auto result = blocks ? work(*blocks, present) : errc::cancelled;
  if (!result && parts->has_stopped()) return error{errc::cancelled, "the node has stopped"};
  return result;
}

template <class T>
pending<T> with_blocks(const non_blocking& mode, const std::shared_ptr<internal::part_owner>& parts,
                       const identity& domain, const block_work<T>& work) {
  return perform<T>(mode, parts, [domain, work](const operation& op, const finish<T>& done) {
    if (op.core().services->run_actors([] { return true; }))
      return op.fail(
          {errc::permission_denied, "files need a thread, which the test kit does not have; use put and get"});
    internal::run_in_background(op.core().system, [op, domain, work, done] {
      auto result = with_blocks<T>(blocking{}, op.parts, domain, work);
      if (!result) return op.fail(result.error());
      done(*std::move(result));
    });
  });
}

std::function<void()> canceller_of(const std::weak_ptr<value_watch>& watch) {
  return [watch] {
    if (const auto alive = watch.lock()) alive->is_cancelled = true;
  };
}

} // namespace

template <class Mode>
const identity& basic_domain<Mode>::id() const noexcept {
  return state_->id;
}

template <class Mode>
const std::string& basic_domain<Mode>::name() const noexcept {
  return state_->name;
}

template <class Mode>
const std::string& basic_domain<Mode>::ticket() const noexcept {
  return state_->ticket;
}

template <class Mode>
async_domain basic_domain<Mode>::async(caf::local_actor* self) const {
  return {state_, non_blocking{self->ctrl()}};
}

// --- members ---

template <class Mode>
auto basic_domain<Mode>::members() const -> result<std::vector<domain_member>> {
  using list = std::vector<domain_member>;
  return perform<list>(mode_, state_->parts, [domain = id()](const operation& op, const finish<list>& done) {
    in_present_domain(op, domain, [op, done](const identity& present) {
      op.ask<list>(op.actors().domains, std::tuple{list_members_atom_v, present}, done);
    });
  });
}

template <class Mode>
auto basic_domain<Mode>::await_members(std::size_t count, std::uint32_t timeout_ms) const -> result<unit> {
  return perform<unit>(mode_, state_->parts, [=, domain = id()](const operation& op, const finish<unit>& done) {
    op.ask<identity>(op.actors().domains, std::tuple{resolve_atom_v, domain},
                     [op, count, timeout_ms, done](const identity& present) {
                       internal::await_members(op, present, count, timeout_ms, [done] { done({}); });
                     });
  });
}

template <class Mode>
auto basic_domain<Mode>::leave(const leave_options& options) const -> result<unit> {
  return perform<unit>(mode_, state_->parts, [domain = id(), options](const operation& op, const finish<unit>& done) {
    internal::leave_domain(op, domain, options.force, [done](const std::vector<std::string>&) { done({}); });
  });
}

// --- values ---

template <class Mode>
auto basic_domain<Mode>::set(std::string key, std::string value) const -> result<unit> {
  return write_domain_value(mode_, *state_, {std::move(key), std::move(value)});
}

template <class Mode>
auto basic_domain<Mode>::erase(std::string key) const -> result<unit> {
  return write_domain_value(mode_, *state_, {std::move(key), std::nullopt});
}

template <class Mode>
auto basic_domain<Mode>::update(std::vector<value_change> changes) const -> result<unit> {
  if constexpr (std::is_same_v<Mode, non_blocking>)
    if (internal::current_turn() && !changes.empty()) { // they commit with the turn, and keep their order
      for (std::size_t i = 0; i + 1 < changes.size(); ++i) write_domain_value(mode_, *state_, std::move(changes[i]));
      return write_domain_value(mode_, *state_, std::move(changes.back()));
    }
  return perform<unit>(mode_, state_->parts,
                       [domain = id(), changes = std::move(changes)](const operation& op, const finish<unit>& done) {
                         internal::write_values(
                             op.self, op.actors().domains, domain, changes, write_wait_ms,
                             [op, done](const expected<unit>& all) { all ? done({}) : op.fail(all.error()); });
                       });
}

template <class Mode>
auto basic_domain<Mode>::get(std::string key) const -> result<std::string> {
  return perform<std::string>(
      mode_, state_->parts,
      [domain = id(), key = std::move(key)](const operation& op, const finish<std::string>& done) {
        op.ask<std::string>(op.actors().domains, std::tuple{get_value_atom_v, domain, key}, done);
      });
}

template <class Mode>
auto basic_domain<Mode>::await_value(std::string key, std::uint32_t timeout_ms) const -> result<std::string> {
  return perform<std::string>(
      mode_, state_->parts,
      [domain = id(), key = std::move(key), timeout_ms](const operation& op, const finish<std::string>& done) {
        poll_value(op, domain, key, timeout_ms, done);
      });
}

template <class Mode>
auto basic_domain<Mode>::keys(std::string prefix) const -> result<std::vector<std::string>> {
  using list = std::vector<std::string>;
  return perform<list>(mode_, state_->parts,
                       [query = key_query{id(), std::move(prefix)}](const operation& op, const finish<list>& done) {
                         collect_keys(op, query, std::make_shared<list>(), done);
                       });
}

template <class Mode>
subscription basic_domain<Mode>::watch(std::string prefix, std::function<void(const value_change&)> tell) const {
  const auto watch = std::make_shared<value_watch>();
  watch->parts = state_->parts;
  watch->query = {id(), std::move(prefix), {}, watch_round_ms};
  watch->tell = std::move(tell);
  if constexpr (std::is_same_v<Mode, non_blocking>) {
    watch->reader = mode_.self;
  } else {
    watch->own_reader = internal::spawn_runner(state_->parts->core());
    watch->reader = caf::actor_cast<caf::weak_actor_ptr>(watch->own_reader);
  }
  continue_watch(watch);
  return subscription{canceller_of(watch)};
}

// --- content ---

template <class Mode>
auto basic_domain<Mode>::put(bytes content, const put_options& options) const -> result<eris_capability> {
  const auto whole = std::make_shared<std::vector<bytes>>(1);
  whole->front() = std::move(content);
  return perform<eris_capability>(
      mode_, state_->parts, [=, domain = id()](const operation& op, const finish<eris_capability>& done) {
        if (whole->front().size() > content_whole_max)
          return op.fail({errc::too_long, "put takes 16 MiB; use put_file"});
        in_present_domain(op, domain, [op, options, whole, done](const identity& present) {
          op.ask<content_kept>(op.actors().blocks,
                               std::tuple{put_atom_v, request_of(present, options), std::move(*whole)},
                               [done](const content_kept& kept) { done(kept.content); });
        });
      });
}

template <class Mode>
auto basic_domain<Mode>::get(const eris_capability& content, const get_options& options) const -> result<bytes> {
  return perform<bytes>(mode_, state_->parts, [=, domain = id()](const operation& op, const finish<bytes>& done) {
    in_present_domain(op, domain, [=](const identity& present) {
      fetch_whole(op, get_request{present, content}, options.is_raw, done);
    });
  });
}

template <class Mode>
auto basic_domain<Mode>::put_file(std::filesystem::path file, const put_options& options) const
    -> result<eris_capability> {
  return with_blocks<eris_capability>(
      mode_, state_->parts, id(),
      [file = std::move(file), options](node_blocks& blocks, const identity& domain) -> expected<eris_capability> {
        HANSE_TRY(const auto kept, internal::put_file(blocks, request_of(domain, options), file));
        return kept.content;
      });
}

template <class Mode>
auto basic_domain<Mode>::get_file(const eris_capability& content, std::filesystem::path file,
                                  const get_options& options) const -> result<unit> {
  return with_blocks<unit>(mode_, state_->parts, id(),
                           [=, parts = state_->parts](node_blocks& blocks, const identity& domain) {
                             auto& random = parts->core().services->random();
                             return retry_as_newcomer(parts->core(), [&] {
                               return internal::get_file(blocks, {domain, content}, file, options.is_raw, random);
                             });
                           });
}

template <class Mode>
auto basic_domain<Mode>::put_folder(std::filesystem::path folder, const put_options& options) const
    -> result<eris_capability> {
  return with_blocks<eris_capability>(
      mode_, state_->parts, id(), [=](node_blocks& blocks, const identity& domain) -> expected<eris_capability> {
        HANSE_TRY(const auto kept, internal::put_folder(blocks, request_of(domain, options), folder));
        return kept.content;
      });
}

template <class Mode>
auto basic_domain<Mode>::get_folder(const eris_capability& content, std::filesystem::path folder) const
    -> result<unit> {
  return with_blocks<unit>(
      mode_, state_->parts, id(), [=, parts = state_->parts](node_blocks& blocks, const identity& domain) {
        return retry_as_newcomer(parts->core(),
                                 [&] { return internal::get_folder(blocks, {domain, content}, folder); });
      });
}

template class basic_domain<blocking>;
template class basic_domain<non_blocking>;

} // namespace hanse
