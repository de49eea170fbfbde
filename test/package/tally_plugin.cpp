// The plug-in of docs/guide/plugins.md: an engine whose message types are its own, a struct among them.
// [plugin]
#include <hanse/actors/plugin.hpp>

struct tally_entry {
  std::string what;
  std::int32_t many = 0;
  HANSE_FIELDS(what, many)
};

class tally {
public:
  static constexpr auto protocol = "tally/1.0";

  std::int32_t note(const tally_entry& entry) {
    entries_.push_back(entry);
    return entry.many;
  }
  std::vector<tally_entry> all() const { return entries_; }
  HANSE_METHODS(note, all)

private:
  std::vector<tally_entry> entries_;
};

HANSE_ENGINES(tally)
// [plugin]
