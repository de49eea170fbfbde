// Measures a declared figure in the journal of a run. The time is linear in the number of events.
#pragma once

#include "hanse/lab/files/declared_figure.hpp"
#include "hanse/lab/record/run_journal.hpp"

namespace hanse::app {

/// With more, the stored runs and the plots get large. A field such as a time would give one for each event.
inline constexpr std::size_t curve_points_max = 10'000;

/// Returns the value of a figure that has an event or a protocol, and no `along`. Errors: `not_found` and `bad_value`,
/// whose text says why it has none.
expected<double> measure_figure(const declared_figure& f, const run_history& history);

/// Returns the values of a figure by those of the field `along`. A variance is not a number where only one event has
/// that value. The errors are the same.
expected<std::map<double, double>> measure_curve(const declared_figure& f, const run_history& history);

} // namespace hanse::app
