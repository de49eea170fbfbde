# Services that are upgraded, scaled and restarted, in virtual time.
hanse_test(services_test LABEL unit USES hanse::actors hanse::test)
