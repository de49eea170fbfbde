// What the nodes of a scenario do. ../work/work_runner.cpp has the effects.
#pragma once

#include "hanse/lab/plan/action.hpp"

namespace hanse::sim {

/// The engine of one node sends a message to that of another.
struct send_work {
  std::uint32_t node = 0, to = 0;
  std::uint64_t size = 0;
  time_ms ttl_ms = 0;
  std::uint64_t reply_permille = 0; ///< the chance that the receiver then sends a message itself
  bool is_reliable = false;

  static std::string_view name() { return "send"; }
  void run(work_runner& r) const;
  action_keys keys() {
    return {{"node", &node},
            {"to", &to},
            {"bytes", &size},
            {"ttl_ms", &ttl_ms},
            {"reply_permille", &reply_permille},
            {"reliable", &is_reliable}};
  }
};

/// A node joins the domain.
struct enter_work {
  std::uint32_t node = 0;

  static std::string_view name() { return "enter"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}}; }
};

struct leave_work {
  std::uint32_t node = 0;
  time_ms away_ms = 0; ///< it joins again after this time; 0: never

  static std::string_view name() { return "leave"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}, {"away_ms", &away_ms}}; }
};

/// A member writes a register of the domain.
struct put_work {
  std::uint32_t node = 0;
  std::uint64_t key = 0;

  static std::string_view name() { return "put"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}, {"register", &key}}; }
};

struct promote_work {
  std::uint32_t node = 0, member = 0;
  std::uint64_t level = 0;

  static std::string_view name() { return "promote"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}, {"to", &member}, {"level", &level}}; }
};

struct expel_work {
  std::uint32_t node = 0, member = 0;

  static std::string_view name() { return "expel"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}, {"to", &member}}; }
};

struct publish_work {
  std::uint32_t node = 0;
  topic_index topic{};
  std::uint64_t size = 0;
  bool is_ordered = false;

  static std::string_view name() { return "publish"; }
  void run(work_runner& r) const;
  action_keys keys() { return {{"node", &node}, {"topic", &topic}, {"bytes", &size}, {"ordered", &is_ordered}}; }
};

} // namespace hanse::sim
