hanse_test(scale_test LABEL sim USES hanse::actors hanse::test)
