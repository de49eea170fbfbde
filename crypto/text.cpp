#include "hanse/crypto/text.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <pwd.h>

namespace hanse {

namespace {

/// The home folder of a user, or of this one if `user` is empty. Empty if there is none.
std::string home_folder_of(const std::string& user) {
  if (user.empty()) {
    const auto* home = std::getenv("HOME");
    return home ? home : "";
  }
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  ::getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found);
  return found ? found->pw_dir : "";
}

} // namespace

std::string_view trim_spaces(std::string_view text) noexcept {
  constexpr std::string_view spaces = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(spaces), text.size()));
  return text.substr(0, text.find_last_not_of(spaces) + 1);
}

std::string without_spaces(std::string_view text) {
  // After the spaces of ASCII: no-break space, soft hyphen, zero-width space, zero-width no-break space.
  constexpr std::array<std::string_view, 8> spaces{" ", "\t", "\r", "\n", "\u00a0", "\u00ad", "\u200b", "\ufeff"};
  std::string result;
  while (!text.empty()) {
    const auto* space = std::ranges::find_if(spaces, [&](auto s) { return text.starts_with(s); });
    if (space != spaces.end()) {
      text.remove_prefix(space->size());
      continue;
    }
    const auto end = std::find_if(text.begin() + 1, text.end(), [](char c) { return c <= ' ' || c > '~'; });
    const auto kept = text.substr(0, static_cast<std::size_t>(end - text.begin()));
    result += kept;
    text.remove_prefix(kept.size());
  }
  return result;
}

std::string without_invitations(std::string text) {
  constexpr std::string_view alphanumeric = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  for (const std::string_view prefix : {"hinvite1", "HINVITE1"})
    for (auto at = text.find(prefix); at != text.npos; at = text.find(prefix, at)) {
      at += prefix.size();
      if (const auto end = std::min(text.find_first_not_of(alphanumeric, at), text.size()); end > at)
        text.replace(at, end - at, "…");
    }
  return text;
}

std::string expand_home(const std::string& path) {
  if (!path.starts_with('~')) return path;
  const auto end = std::min(path.find('/'), path.size());
  const auto home = home_folder_of(path.substr(1, end - 1));
  return home.empty() ? path : home + path.substr(end);
}

} // namespace hanse
