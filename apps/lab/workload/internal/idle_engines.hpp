// Checks the invariant `idle_answers`. If a run has faults of engines, each node gets one more engine, which they
// spare. Other nodes call it all the time. If the run has a domain, its first member also calls the domain. Each other
// member serves that with an engine which the faults do hit.
#pragma once

#include "hanse/lab/workload/internal/run_state.hpp"

namespace hanse::sim {

inline constexpr time_ms idle_answer_ms = 5000; ///< how long a caller waits for an idle engine

/// A caller learns of a failing member by its errors. So many calls may fail for each fault, and a tenth of all calls.
inline constexpr std::uint64_t domain_failures_per_fault = 12;

expected<unit> start_idle_engine(node& n, const key_pair& key);
expected<unit> start_member_engine(node& n, const key_pair& key, const identity& domain);

/// Gets the reason if a call has no answer in time.
using failure_handler = std::function<void(const std::string& why)>;

void call_idle_engine(node& from, const identity& engine, failure_handler on_failure);
void call_member_engines(node& from, const identity& domain, failure_handler on_failure);

} // namespace hanse::sim
