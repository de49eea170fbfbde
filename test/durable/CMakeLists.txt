hanse_test(durable_test LABEL unit USES hanse::actors hanse::test)
