// Two plug-ins whose types have the same names and sizes, but other fields. The one with WORDS also calls the other.
#include <hanse/actors/plugin.hpp>

#ifdef WORDS
struct lot {
  std::string word;
  HANSE_FIELDS(word)
};
#else
struct lot {
  std::int64_t first = 0, second = 0, third = 0, fourth = 0;
  HANSE_FIELDS(first, second, third, fourth)
};
#endif

struct tally {
  static constexpr auto protocol = "tally/1.0";
  std::int64_t count(const std::vector<std::string>& words) { return std::ssize(words); }
  HANSE_METHODS(count)
};

struct stock {
#ifdef WORDS
  static constexpr auto protocol = "words/1.0";
#else
  static constexpr auto protocol = "numbers/1.0";
#endif
  std::vector<lot> twice(const lot& x) const { return {x, x}; }
  hanse::deferred<std::int64_t> count_two() const { return context.local<tally>("tally")->count({"a", "b"}); }
  HANSE_METHODS(twice, count_two)

  hanse::engine_context context;
};

#ifdef WORDS
HANSE_ENGINES(stock)
#else
HANSE_ENGINES(stock, tally)
#endif
