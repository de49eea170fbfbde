// Reads and writes histories in the form of Jepsen (https://jepsen.io), so that each side can check the other's.
//
// Jepsen records two events for a call, and each has one value. It is the result of a `read`, the list [OLD NEW] of a
// `cas`, and the argument of any other operation. In a history with keys, every value is a pair [KEY VALUE].
#pragma once

#include "hanse/crypto/error.hpp"
#include "hanse/lab/checks/history.hpp"

namespace hanse::sim {

enum class history_keys : bool { none, first_argument };

/// Reads the maps of a history.edn, or the lines "PROCESS :TYPE :OPERATION VALUE" of a history.txt or of a log. The
/// times of the calls are the numbers of their events. A call without a second event has an unknown outcome. Events of
/// the nemesis are left out. Errors: `bad_value`, `too_deep`; the detail names the line.
///
/// Returns a history for each test with calls, and at least one history. `lein run test --test-count 2` writes two
/// tests. In a log, Jepsen announces each test. Among maps, a test begins with `:index 0`, or else with a new list.
expected<std::vector<call_history>> read_jepsen_tests(std::string_view text, history_keys keys = history_keys::none);

/// Returns the text of a history.edn, with one event on each line. Jepsen's processes make one call at a time, so they
/// are numbered anew, and `:client` names the caller. A `cas` that returned `false` is written as `:fail`. Results of
/// other operations than `read` are written as `:result`, which Jepsen ignores.
std::string write_jepsen(const call_history& history, history_keys keys = history_keys::none);

} // namespace hanse::sim
