// Finds the nodes that are nearest to a domain, in a network of any size. These nodes keep the domain's advert, so that
// others find it there. domains/config/domain_advert_store.hpp has the adverts. The bodies of the search travel as
// "hanse.domain-advert/1.0", beside those of the store.
#pragma once

#include "hanse/protocols/routing/place_search.hpp"

namespace hanse {

using domain_search = place_search;
using domain_search_config = place_search_config;

} // namespace hanse
