// A domain of a node: its members, values, topics and content. node::create_domain, node::join and node::domain return
// this handle, and so do the functions of the same names in an engine's context.
//
// from: apps/examples/shared_settings.cpp values
//  HANSE_TRY(auto lab, desk->create_domain("lab"));
//  HANSE_CHECK(lab.set("lamp/colour", "red"));
//  HANSE_CHECK(hall->spawn_engine<lamp>({}, lab.ticket()));
//  HANSE_TRY(auto shown, lab.await_value("lamp/shows"));
//  HANSE_TRY(auto keys, lab.keys("lamp/"));
#pragma once

#include "hanse/actors/topic_handle.hpp"
#include "hanse/domains/domain_effects.hpp"
#include "hanse/domains/membership/value_index.hpp"

#include <filesystem>

namespace hanse {

/// By default, content is encrypted with a secret of this node. So the node stores equal content once, and nobody else
/// can test whether it has put a given file.
struct put_options {
  /// How many other members must also keep it. By default, one member with a lasting disk gets a replica. The put waits
  /// for that replica only if this node has no lasting disk itself.
  std::optional<std::uint32_t> replicas = {};
  std::uint64_t lease_ms = 0; ///< from now; 0: forever here, and at others for as long as they allow
  bool is_private = false;    ///< encrypt it with a random secret, so that it shares no block with any other put
  /// Encrypt it with the domain's secret, so that equal content of all members shares its blocks. Each member can then
  /// confirm a guess of the content. This excludes `is_private`.
  bool is_shared = false;
};

struct leave_options {
  bool force = false; ///< leave even if the other members can get some events or files only from this node
};

struct get_options {
  bool is_raw = false; ///< take the bytes even if they begin like the listing of a folder
};

/// Use it as `domain_handle` or `async_domain`. Cheap to copy. Dropping it leaves the node in the domain. After the
/// node has stopped, all operations fail with `cancelled`. Topics, `set` and `erase` keep the order of the calls.
template <class Mode>
class basic_domain {
public:
  template <class T>
  using result = typename Mode::template result<T>;

  basic_domain(std::shared_ptr<const internal::domain_state> state, Mode mode)
      : state_(std::move(state)), mode_(std::move(mode)) {}

  const identity& id() const noexcept;
  const std::string& name() const noexcept;

  /// What other nodes pass to `join`. If Hanse has generated the domain's key, this is an invitation,
  /// "hinvite1…", which contains that key: keep it secret. Otherwise it is the public ticket, "hdomain1…".
  const std::string& ticket() const noexcept;

  /// Returns the same domain for the actor `self`.
  async_domain async(caf::local_actor* self) const;

  // --- members ---

  result<std::vector<domain_member>> members() const;

  /// Waits until this node knows `count` members, including itself, for its topics and content too. Error: `timed_out`.
  result<unit> await_members(std::size_t count, std::uint32_t timeout_ms = operation_timeout_ms) const;

  /// Leaves the domain, after the events that were published here. The node stops counting as a keeper of topics.
  /// It first waits some seconds for the members that are copying its events and files.
  /// Errors: `not_found`, `permission_denied` (the others can get some events or files only from this node).
  result<unit> leave(const leave_options& options = {}) const;

  // --- values, which all members see ---

  /// Sets a value of at most 16 KiB under a key of at most 256 bytes, and returns when it is durable here. After a
  /// restart, it first waits up to 10 s for other members. Of concurrent writes, the later one wins.
  /// Errors: `too_long`, `permission_denied`, `table_full` (the node has used up its share).
  result<unit> set(std::string key, std::string value) const;

  /// Removes a key in the same way. It is no error if the key does not exist.
  result<unit> erase(std::string key) const;

  /// Sets and erases many values, in their order and in few commits. It is no transaction: members may see the changes
  /// one by one, and after an error some of the others may be written. Errors: those of `set`, with the key.
  result<unit> update(std::vector<value_change> changes) const;

  /// Returns the value as this node knows it now. Error: `not_found`.
  result<std::string> get(std::string key) const;

  /// Like `get`, but waits until the key exists. Error: `timed_out`.
  result<std::string> await_value(std::string key, std::uint32_t timeout_ms = operation_timeout_ms) const;

  /// Returns the keys that begin with `prefix`, in ascending order.
  result<std::vector<std::string>> keys(std::string prefix = {}) const;

  /// Calls `tell` for each key with this prefix, now and after each change. If a key changes faster than `tell` runs,
  /// it gets only the latest value. It runs in an actor, that of an `async_domain` or a new one, so it must not wait.
  subscription watch(std::string prefix, std::function<void(const value_change&)> tell) const;

  // --- topics ---

  /// Returns the topic with this name. It is the same at all members, and none has to create it. Its events are the
  /// calls of `Interface`, a class or a caf::typed_actor. Its operations fail unless the name is plain text of 1 to 64
  /// bytes.
  template <class Interface>
  basic_topic<Interface, Mode> topic(const std::string& name) const {
    return {internal::open_topic(*state_, name), mode_};
  }

  /// Returns a topic that has a key of its own, as `hanse topic create` makes it.
  template <class Interface>
  basic_topic<Interface, Mode> topic(const identity& id) const {
    return {internal::open_topic(*state_, id), mode_};
  }

  // --- content, which members can read if they have its capability ---
  //
  // An `eris_capability` has a type id, so it can be an argument or a field of a message or an event. It travels as its
  // text, "urn:eris:…", which `hanse get` and Python take. `to_urn` writes that text, and `parse_eris_urn` reads it.

  /// Stores up to 16 MiB, and returns when they are durable here and at the replicas. Errors: `too_long`, `table_full`
  /// (the quota), `threshold_not_met` (too few replicas; the content stays where it was stored).
  result<eris_capability> put(bytes content, const put_options& options = {}) const;

  /// Fetches up to 16 MiB from this node or other members. Errors: `not_found`, `too_long`, `decryption_failed`,
  /// `bad_type` (it is a folder).
  result<bytes> get(const eris_capability& content, const get_options& options = {}) const;

  /// The same for files of any size. `get_file` replaces `file` only when all of the content has arrived, and keeps its
  /// permissions; a new file is private. For an actor they need a thread, so in the test kit only a `domain_handle` has
  /// them. Errors also: `io_error`.
  result<eris_capability> put_file(std::filesystem::path file, const put_options& options = {}) const;
  result<unit> get_file(const eris_capability& content, std::filesystem::path file,
                        const get_options& options = {}) const;

  /// The same for a folder with all that is below it, except links and devices. `get_folder` takes a folder that is new
  /// or empty, and the files appear there when all are durable. Errors also: `already_exists`, `permission_denied`,
  /// `bad_type` (it is a file), `too_deep`.
  result<eris_capability> put_folder(std::filesystem::path folder, const put_options& options = {}) const;
  result<unit> get_folder(const eris_capability& content, std::filesystem::path folder) const;

private:
  std::shared_ptr<const internal::domain_state> state_;
  Mode mode_;
};

extern template class basic_domain<blocking>;
extern template class basic_domain<non_blocking>;

} // namespace hanse
