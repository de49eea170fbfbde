// Writes users' text so that a shell, a CSV reader or the file system takes it as text and nothing else.
#pragma once

#include <string>
#include <string_view>

namespace hanse::app {

/// Returns `text` as one word for sh, csh and fish. A word without special characters stays as it is.
std::string shell_word(std::string_view text);

/// Returns `text` as a quoted field of a CSV file (RFC 4180).
std::string csv_field(std::string_view text);

/// Returns `name` as a part of a file name, which cannot lead to another directory. Different names stay different.
std::string file_name_part(std::string_view name);

} // namespace hanse::app
