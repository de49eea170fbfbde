// A CAF actor system that a test controls: it has one thread, time passes only on request, and the caller chooses which
// actor runs next.
#pragma once

#include "hanse/lab/world/machine_clock.hpp"

#include <caf/actor_system.hpp>

#include <map>
#include <memory>

namespace hanse::test {

class seeded_system {
public:
  seeded_system();
  ~seeded_system();
  seeded_system(const seeded_system&) = delete;
  seeded_system& operator=(const seeded_system&) = delete;

  /// Registers the type ids of CAF and Hanse, unless the program has. Returns false if the program has.
  static bool provide_types();

  caf::actor_system& actors() noexcept;

  /// Returns the number of actors that have something to do.
  std::size_t jobs() const noexcept;
  caf::actor_id actor_of(std::size_t job) const; ///< 0 if it is not an actor

  bool is_action(std::size_t job) const; ///< whether its next message is a caf::action, and so for no handler

  /// Lets an actor handle one message.
  void run(std::size_t job);

  /// Ends an actor before it handles anything else.
  void kill(std::size_t job);

  /// Takes a job out of the list until `put_back`, which returns all jobs of that group.
  void set_aside(std::size_t job, std::uint64_t group = 0);
  void put_back(std::uint64_t group = 0);

  std::uint64_t now_us() const noexcept;
  std::uint64_t next_timer_us() const noexcept; ///< UINT64_MAX: none
  void advance_us(std::uint64_t by);

  // Actors read the clock that is in use, and set their timers by it. The clock 0 shows `now_us`.

  std::size_t add_clock(std::uint64_t origin_us);
  void use_clock(std::size_t number);
  const machine_clock& clock(std::size_t number) const;
  void set_drift(std::size_t number, std::int64_t permille);

private:
  class impl;
  std::unique_ptr<impl> impl_;
  std::map<std::uint64_t, std::vector<caf::resumable*>> aside_; ///< by group
};

} // namespace hanse::test
