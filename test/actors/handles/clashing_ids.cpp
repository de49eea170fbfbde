// One of its types has the first id of Hanse's block, and it does not see Hanse's headers. It must not go on,
// whichever block it registers first. With an argument, it begins with its own, as CAF_MAIN usually does.
#include <caf/init_global_meta_objects.hpp>
#include <caf/type_id.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(clashing, caf::first_custom_type_id + 800)
CAF_ADD_ATOM(clashing, clashing, own_atom)
CAF_END_TYPE_ID_BLOCK(clashing)

namespace hanse {
void init_global_meta_objects();
}

int main(int argc, char**) {
  static_cast<void>(clashing::own_atom_v);
  if (argc > 1) caf::init_global_meta_objects<caf::id_block::clashing>();
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::clashing>();
}
