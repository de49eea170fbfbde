// Answers with a list that may be too long for one line. control_session::ask puts the pages together again.
#pragma once

#include "hanse/control/requests/fields.hpp"
#include "hanse/text/json/json_document.hpp"

#include <map>
#include <nlohmann/json.hpp>

namespace hanse::app {

/// A page fits into a line of 2 MiB, so that a client needs little memory for one.
inline constexpr std::size_t list_page_bytes_max = (2 << 20) - 1024;

/// Adds `entry_of(item)` to `page` for the items whose `key_of`, a text that differs for all of them, comes behind
/// `after`. If they do not fit, it returns the `after` for the next request.
template <has_fields Entry, class Item, class Key, class MakeEntry>
std::optional<std::string> fill_page(std::vector<Entry>& page, const std::vector<Item>& items, const std::string& after,
                                     Key key_of, MakeEntry entry_of) {
  std::map<std::string, const Item*> rest;
  for (const auto& item : items)
    if (auto key = key_of(item); key > after) rest.emplace(std::move(key), &item);
  std::size_t size = 0;
  const std::string* last = nullptr;
  for (const auto& [key, item] : rest) {
    Entry entry = entry_of(*item);
    size += to_line(message_of(entry)).size() + 1;
    if (size > list_page_bytes_max && last != nullptr) return *last;
    page.push_back(std::move(entry));
    last = &key;
  }
  return std::nullopt;
}

} // namespace hanse::app
