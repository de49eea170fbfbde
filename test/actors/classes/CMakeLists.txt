# Engines that are classes.
hanse_test(classes_test LABEL unit USES hanse::actors hanse::test)
