#include "hanse/domains/membership/value_index.hpp"

#include <algorithm>

namespace hanse {

void value_index::changed(std::string_view key, bool exists) {
  auto& [own_key, known] = *keys_.try_emplace(std::pmr::string{key}).first;
  order_.erase(known.number);
  known = {++last_, exists};
  order_.emplace(last_, own_key);
}

void value_index::succeed(const value_index& earlier) {
  first_ = std::min(first_, earlier.first_);
  last_ = std::max(last_, earlier.last_);
  for (const auto& [key, known] : earlier.keys_) keys_.try_emplace(key);
  for (const auto& [key, known] : keys_) changed(key, known.exists);
}

key_page value_index::keys(const key_query& query) const {
  key_page page;
  auto i = query.after < query.prefix ? keys_.lower_bound(std::string_view{query.prefix})
                                      : keys_.upper_bound(std::string_view{query.after});
  for (; i != keys_.end() && i->first.starts_with(query.prefix) && !page.more; ++i) {
    if (!i->second.exists) continue;
    page.more = page.keys.size() >= std::min(query.count, value_page_keys_max);
    if (!page.more) page.keys.emplace_back(i->first);
  }
  return page;
}

expected<change_page> value_index::changes(const change_query& query, const value_reader& value_of) const {
  change_page page{{}, query.since.began == 0 ? value_cursor{last_, first_} : query.since};
  if (page.next.seen < first_ || page.next.seen > last_)
    return error{errc::stale, "the node has restarted since this watch began; begin it again"};
  std::size_t size = 0;
  for (auto i = order_.upper_bound(page.next.seen); i != order_.end(); ++i) {
    if (size >= value_page_bytes_max || page.changes.size() == value_page_keys_max) break;
    const auto number = i->first;
    const std::string key{i->second};
    page.next.seen = number;
    if (!key.starts_with(query.prefix)) continue;
    auto value = value_of(key);
    if (!value && number <= page.next.began) continue; // the reader has never seen this key
    size += key.size() + (value ? value->size() : 0);
    page.changes.push_back({key, std::move(value)});
  }
  return page;
}

} // namespace hanse
