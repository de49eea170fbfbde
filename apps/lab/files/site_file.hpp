// Reads a matrix of measured latencies from a CSV file, as spreadsheets and scripts write it.
#pragma once

#include "hanse/lab/plan/scenario.hpp"

#include <filesystem>

namespace hanse::app {

/// Fills in the names and latencies of `s.sites`. The first row and any one column of the matrix have the names, and
/// a row has the milliseconds from its site. An empty cell takes the value of the other direction. Errors: `bad_value`
/// with "FILE:LINE: …", and those of read_text_file.
expected<unit> read_site_file(const std::filesystem::path& file, sim::scenario& s);

/// Gives the `site` of each group the case that it has in the file. Precondition: the scenario has sites.
void spell_sites_as_in_file(sim::scenario& s);

} // namespace hanse::app
