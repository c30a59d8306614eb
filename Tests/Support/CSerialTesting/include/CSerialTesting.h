// This target has no interface. Linking it makes tests run one at a time by default.
