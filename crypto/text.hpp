// Text that people have typed or pasted: identities, tickets and paths.
#pragma once

#include "hanse/crypto/error.hpp"

#include <string>
#include <string_view>

namespace hanse {

/// Returns `text` without spaces, tabs and line breaks at its ends.
std::string_view trim_spaces(std::string_view text) noexcept;

/// Returns an identity, ticket or capability without what pasting adds: spaces, line breaks and invisible characters.
std::string without_spaces(std::string_view text);

/// Returns the text of an error without the secret part of each invitation, which somebody may have given by mistake.
std::string without_invitations(std::string text);

/// Replaces "~" or "~USER" at the beginning of a path by that home folder, as a shell does.
std::string expand_home(const std::string& path);

} // namespace hanse
